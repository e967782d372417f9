apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "troupe.fullname" . }}
  labels: {{- include "troupe.labels" . | nindent 4 }}
data: {{- include "troupe.files" . | trim | nindent 2 }}
