{{- if and (gt (int .Values.replicas) 1) (not .Values.inventoryKeySecret) }}
{{- fail "more than one replica requires inventoryKeySecret, because all workers must share the inventory key" }}
{{- end }}
# A run finds the write probe's journals by host name, so each worker needs a stable name and volume.
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "rollgate.metadata" . | nindent 2 }}
spec:
  serviceName: {{ .Release.Name | quote }}
  replicas: {{ .Values.replicas }}
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      {{- include "rollgate.labels" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "rollgate.labels" . | nindent 8 }}
        {{- with .Values.podLabels }}{{ toYaml . | nindent 8 }}{{ end }}
      annotations: {{ toJson .Values.podAnnotations }}
    spec:
      serviceAccountName: {{ .Release.Name | quote }}
      # A Service named "temporal" or "rollgate" would otherwise define TEMPORAL_* or ROLLGATE_* variables.
      enableServiceLinks: false
      securityContext: {{ toJson .Values.podSecurityContext }}
      imagePullSecrets: {{ toJson .Values.imagePullSecrets }}
      nodeSelector: {{ toJson .Values.nodeSelector }}
      tolerations: {{ toJson .Values.tolerations }}
      affinity: {{ toJson .Values.affinity }}
      containers:
        - name: worker
          image: {{ printf "%s:%v" (required "image.repository is required" .Values.image.repository) (.Values.image.tag | default .Chart.AppVersion) | quote }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args:
            - worker
            - --artifacts=/var/lib/rollgate/artifacts
            - --clusters=/etc/rollgate-inventory
            - --metrics=0.0.0.0:9464
            - --health=:8080
            {{- if .Values.inventoryKeySecret }}
            - --inventory-key=env:INVENTORY_KEY
            {{- end }}
            {{- with .Values.args }}{{ toYaml . | nindent 12 }}{{ end }}
          env:
            - { name: TEMPORAL_ADDRESS, value: {{ required "temporal.address is required" .Values.temporal.address | quote }} }
            - { name: TEMPORAL_NAMESPACE, value: {{ .Values.temporal.namespace | quote }} }
            - { name: ROLLGATE_TASK_QUEUE, value: {{ .Values.temporal.taskQueue | quote }} }
            {{- with .Values.inventoryKeySecret }}
            - name: INVENTORY_KEY
              valueFrom: { secretKeyRef: { name: {{ quote . }}, key: key } }
            {{- end }}
            {{- with .Values.env }}{{ toYaml . | nindent 12 }}{{ end }}
          envFrom: {{ toJson .Values.envFrom }}
          ports:
            - { name: metrics, containerPort: 9464 }
            - { name: health, containerPort: 8080 }
          startupProbe: { httpGet: { port: health }, periodSeconds: 2, failureThreshold: 90 }
          readinessProbe: { httpGet: { port: health }, timeoutSeconds: 5 }
          livenessProbe: { httpGet: { port: health }, timeoutSeconds: 5, failureThreshold: 6 }
          resources: {{ toJson .Values.resources }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /var/lib/rollgate }
            - { name: inventory, mountPath: /etc/rollgate-inventory }
            - { name: tmp, mountPath: /tmp }
            {{- with .Values.volumeMounts }}{{ toYaml . | nindent 12 }}{{ end }}
      volumes:
        - name: inventory
          configMap: { name: {{ .Values.inventoryConfigMap | default .Release.Name | quote }} }
        - { name: tmp, emptyDir: {} }
        {{- with .Values.volumes }}{{ toYaml . | nindent 8 }}{{ end }}
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        resources: { requests: { storage: {{ .Values.persistence.size | quote }} } }
        {{- with .Values.persistence.storageClassName }}
        storageClassName: {{ quote . }}
        {{- end }}
