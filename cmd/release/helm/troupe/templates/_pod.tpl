{{- /* The templates in this file have what the pods of the brokers share with the pod that checks their settings. */ -}}

{{- /* Fields of the pod. */ -}}
{{- define "troupe.pod" }}
automountServiceAccountToken: false
# Otherwise, Kubernetes sets variables for each service, such as TROUPE_0_EXTERNAL_PORT. The broker would take them for settings.
enableServiceLinks: false
{{- with .Values.imagePullSecrets }}
imagePullSecrets: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.priorityClassName }}
priorityClassName: {{ . }}
{{- end }}
{{- with .Values.nodeSelector }}
nodeSelector: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.tolerations }}
tolerations: {{- toYaml . | nindent 2 }}
{{- end }}
securityContext:
  {{- if .Values.podSecurityContext }}
  {{- toYaml .Values.podSecurityContext | nindent 2 }}
  {{- else }}
  runAsNonRoot: true
  {{- /* OpenShift assigns these ids, and refuses a pod that asks for others. */}}
  {{- if not (.Capabilities.APIVersions.Has "security.openshift.io/v1") }}
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  {{- end }}
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
  {{- end }}
{{- end }}

{{- /* Fields of the container. */ -}}
{{- define "troupe.container" }}
image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default (replace "+" "_" .Chart.AppVersion) }}"
imagePullPolicy: {{ .Values.image.pullPolicy }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
volumeMounts:
  - {name: data, mountPath: /data}
  - {name: config, mountPath: /etc/troupe}
  - {name: troupe-run, mountPath: /run/troupe}
  {{- range $directory, $_ := include "troupe.secrets" . | fromJson }}
  - {name: troupe-{{ $directory }}, mountPath: /run/secrets/troupe/{{ $directory }}, readOnly: true}
  {{- end }}
  {{- with .Values.extraVolumeMounts }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
{{- end }}

{{- /* The variables that follow POD_NAME and POD_INDEX. */ -}}
{{- define "troupe.env" }}
- {name: HOST_IP, valueFrom: {fieldRef: {fieldPath: status.hostIP}}}
# Records stay in /data, even if another volume is mounted where Kafka's images keep theirs.
- {name: TROUPE_IMAGE_ROOT, value: ""}
{{- range $name, $value := include "troupe.variables" . | fromJson }}
- {name: {{ $name }}, value: {{ quote $value }}}
{{- end }}
{{- with .Values.extraEnvVars }}
{{ toYaml . }}
{{- end }}
{{- end }}

{{- /* The volumes, except data and config. */ -}}
{{- define "troupe.volumes" }}
- name: troupe-run
  emptyDir: {}
{{- range $directory, $secret := include "troupe.secrets" . | fromJson }}
- name: troupe-{{ $directory }}
  secret: {secretName: {{ quote $secret }}}
{{- end }}
{{- with .Values.extraVolumes }}
{{ toYaml . }}
{{- end }}
{{- end }}
