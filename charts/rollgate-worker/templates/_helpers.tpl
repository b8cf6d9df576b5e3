{{- define "rollgate.labels" -}}
app.kubernetes.io/name: rollgate-worker
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{- define "rollgate.metadata" -}}
name: {{ .Release.Name | quote }}
namespace: {{ .Release.Namespace | quote }}
labels:
  {{- include "rollgate.labels" . | nindent 2 }}
{{- end }}
