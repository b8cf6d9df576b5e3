apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "rollgate.metadata" . | nindent 2 }}
automountServiceAccountToken: {{ not (empty .Values.statefulSets) }}
{{- range $set := .Values.statefulSets }}
{{- $name := printf "%s:%s:%s" $.Release.Namespace $.Release.Name .name | quote }}
{{- $members := list }}
{{- $checks := list }}
{{- range until (int .replicas) }}
{{- $pod := printf "%s-%d" $set.name (add . ($set.firstOrdinal | default 0)) }}
{{- $members = append $members $pod }}
{{- $checks = append $checks (printf "rollgate-check-%s" $pod) }}
{{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}
  namespace: {{ .namespace | quote }}
rules:
  - apiGroups: [apps]
    resources: [statefulsets]
    resourceNames: [{{ .name | quote }}]
    verbs: [get{{ if .writeTemplate }}, patch{{ end }}]
  - apiGroups: ['']
    resources: [pods, pods/log]
    resourceNames: {{ concat $members $checks | toJson }}
    verbs: [get]
  - apiGroups: ['']
    resources: [pods/eviction]
    resourceNames: {{ toJson $members }}
    verbs: [create]
  {{- if and (not .writeTemplate) (eq (.rollback | default "patch") "patch") }}
  - apiGroups: ['']
    resources: [pods]
    resourceNames: {{ toJson $members }}
    verbs: [patch]
  {{- end }}
  - apiGroups: ['']
    resources: [pods]
    resourceNames: {{ toJson $checks }}
    verbs: [delete]
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    resourceNames: [rollgate-{{ .name }}]
    verbs: [get, update]
  # RBAC cannot restrict the name of a new object.
  - apiGroups: ['']
    resources: [pods]
    verbs: [create]
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [create]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}
  namespace: {{ .namespace | quote }}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }} }
subjects:
  - kind: ServiceAccount
    name: {{ $.Release.Name | quote }}
    namespace: {{ $.Release.Namespace | quote }}
{{- end }}
