{{- if not (include "lictor.external" .) }}
{{- $name := include "lictor.name" . }}
{{- $pod := include "lictor.agentServiceAccount" (list (print $name "-server") .Values.server) | fromYaml }}
# The servers' preStop hook reads the number of replicas.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}-pre-stop
  namespace: {{ quote .Release.Namespace }}
rules:
  - {apiGroups: [apps], resources: [statefulsets/scale], resourceNames: [{{ quote $name }}], verbs: [get]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}-pre-stop
  namespace: {{ quote .Release.Namespace }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}-pre-stop}
subjects:
  - {kind: ServiceAccount, name: {{ $pod.serviceAccountName | default "default" | quote }}}
{{- end }}
