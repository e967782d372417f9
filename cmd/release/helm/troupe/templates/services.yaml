{{- $ports := include "troupe.ports" . | fromJson -}}
# Clients connect to this service first.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "troupe.fullname" . }}
  labels: {{- include "troupe.labels" . | nindent 4 }}
  {{- with .Values.service.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  selector: {{- include "troupe.selector" . | nindent 4 }}
  ports:
    - {name: kafka, port: {{ .Values.service.ports.client }}, targetPort: kafka}
    - {name: admin, port: {{ .Values.service.ports.admin }}, targetPort: admin}
    {{- if $ports.registry }}
    - {name: registry, port: {{ .Values.service.ports.registry | default 8081 }}, targetPort: registry}
    {{- end }}
---
# This service gives each broker a name. The names exist before the pods are ready: starting brokers find each other by them, and a broker
# that still catches up already leads partitions.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "troupe.fullname" . }}-headless
  labels: {{- include "troupe.labels" . | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "troupe.selector" . | nindent 4 }}
  ports:
    - {name: kafka, port: {{ $ports.kafka }}, targetPort: kafka}
    - {name: cluster, port: {{ $ports.cluster }}, targetPort: cluster}
    - {name: gossip, port: {{ $ports.cluster }}, targetPort: gossip, protocol: UDP}
{{- if .Values.externalAccess.enabled }}
{{- range $i := until (int .Values.replicaCount) }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ include "troupe.fullname" $ }}-{{ $i }}-external
  labels: {{- include "troupe.labels" $ | nindent 4 }}
  {{- with $.Values.externalAccess.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ $.Values.externalAccess.type }}
  externalTrafficPolicy: Local
  publishNotReadyAddresses: true
  selector:
    {{- include "troupe.selector" $ | nindent 4 }}
    statefulset.kubernetes.io/pod-name: {{ include "troupe.fullname" $ }}-{{ $i }}
  ports:
    - name: external
      port: 9094
      targetPort: external
      {{- if eq $.Values.externalAccess.type "NodePort" }}
      nodePort: {{ printf "%v%d" $.Values.externalAccess.nodePortPrefix $i }}
      {{- end }}
{{- end }}
{{- end }}
