{{- if eq (empty .Values.inventory) (empty .Values.inventoryConfigMap) }}
{{- fail "set either inventory (--set-file inventory.NAME=FILE) or inventoryConfigMap" }}
{{- end }}
{{- if .Values.inventory }}
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "rollgate.metadata" . | nindent 2 }}
data:
  {{- range $name, $content := .Values.inventory }}
  {{ printf "%s.yaml" $name | quote }}: {{ $content | quote }}
  {{- end }}
{{- end }}
