apiVersion: v1
kind: Service
metadata:
  {{- include "rollgate.metadata" . | nindent 2 }}
spec:
  clusterIP: None
  selector:
    {{- include "rollgate.labels" . | nindent 4 }}
  ports:
    - { name: metrics, port: 9464 }
{{- if .Values.metrics.serviceMonitor }}
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  {{- include "rollgate.metadata" . | nindent 2 }}
    {{- with .Values.metrics.labels }}{{ toYaml . | nindent 4 }}{{ end }}
spec:
  selector:
    matchLabels:
      {{- include "rollgate.labels" . | nindent 6 }}
  endpoints:
    - port: metrics
      # The alert rules expect one job for each task queue, with this prefix.
      relabelings:
        - { targetLabel: job, replacement: {{ printf "rollgate-%s" .Values.temporal.taskQueue | quote }} }
{{- end }}
