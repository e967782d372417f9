{{- define "troupe.fullname" -}}
{{- if contains .Chart.Name .Release.Name -}}
{{- .Release.Name | trunc 50 | trimSuffix "-" -}}
{{- else -}}
{{- printf "%s-%s" .Release.Name .Chart.Name | trunc 50 | trimSuffix "-" -}}
{{- end -}}
{{- end -}}

{{- define "troupe.selector" -}}
app.kubernetes.io/name: {{ .Chart.Name }}
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end -}}

{{- define "troupe.labels" -}}
{{ include "troupe.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | replace "+" "_" | trunc 63 | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" | trunc 63 | quote }}
{{- end -}}

{{- define "troupe.serviceAccount" -}}
{{- if .Values.serviceAccount.create -}}
{{- default (include "troupe.fullname" .) .Values.serviceAccount.name -}}
{{- else -}}
{{- default "default" .Values.serviceAccount.name -}}
{{- end -}}
{{- end -}}

{{- /* The domain of the pods: a broker has the name POD.DOMAIN. */ -}}
{{- define "troupe.domain" -}}
{{ include "troupe.fullname" . }}-headless.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end -}}

{{- /* The full name of the service that clients connect to first. */ -}}
{{- define "troupe.service" -}}
{{ include "troupe.fullname" . }}.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end -}}

{{- /* The brokers that a new broker contacts to join the cluster. Three are enough. */ -}}
{{- define "troupe.join" -}}
{{- $port := (include "troupe.ports" . | fromJson).cluster -}}
{{- $addresses := list -}}
{{- range $i := until (int (min 3 .Values.replicaCount)) -}}
{{- $addresses = append $addresses (printf "%s-%d.%s:%s" (include "troupe.fullname" $) $i (include "troupe.domain" $) $port) -}}
{{- end -}}
{{- join "," $addresses -}}
{{- end -}}

{{- /* "true" if image.tag begins with a lower version than that of the chart. Such an image may lack "troupe broker --check". */ -}}
{{- define "troupe.olderImage" -}}
{{- $version := `^v?(0|[1-9]\d*)(\.(0|[1-9]\d*)){2}` -}}
{{- $image := .Values.image.tag | toString | regexFind $version -}}
{{- $chart := regexFind $version .Chart.AppVersion -}}
{{- if and $image $chart (semverCompare (print "<" $chart) $image) }}true{{ end -}}
{{- end -}}
