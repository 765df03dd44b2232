{{- if not (include "lictor.external" .) }}
{{- $name := print (include "lictor.name" .) "-controller" }}{{ $labels := include "lictor.labels" $name }}
{{- $config := include "lictor.controllerConfig" . | fromYaml }}
{{- $pods := splitList " " (include "lictor.serverPods" .) -}}
{{ include "lictor.serviceAccount" (list . $name .Values.controller) }}
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}
  namespace: {{ quote $.Release.Namespace }}
rules:
  - {apiGroups: [apps], resources: [statefulsets], resourceNames: [{{ quote (include "lictor.name" .) }}], verbs: [get]}
  - {apiGroups: [""], resources: [pods], resourceNames: {{ toJson $pods }}, verbs: [get, patch, delete]}
  - {apiGroups: [policy], resources: [poddisruptionbudgets], resourceNames: [{{ quote $config.StatefulSet }}], verbs: [get, patch]}
  - {apiGroups: [""], resources: [pods/eviction], resourceNames: {{ toJson $pods }}, verbs: [create]}
  {{- with list $config.CASecret $config.ExistingSecret | compact }}
  - {apiGroups: [""], resources: [secrets], resourceNames: {{ toJson . }}, verbs: [get]}
  {{- end }}
  {{- if $config.Credentials }}
  {{- $secrets := list $config.Credentials $config.PublicCASecret | compact }}
  {{- range concat $config.Consumers ($config.Certificates | default list) }}
  {{- $secrets = append $secrets .Secret }}
  {{- with .Workload }}
  - {apiGroups: [apps], resources: [{{ dir . }}], resourceNames: [{{ base . | quote }}], verbs: [patch]}
  {{- end }}
  {{- end }}
  {{- $claims := list }}{{ range $pods }}{{ $claims = append $claims (print "data-" .) }}{{ end }}
  - {apiGroups: [""], resources: [secrets], resourceNames: {{ toJson $secrets }}, verbs: [get, update]}
  # RBAC cannot limit "create" to names.
  - {apiGroups: [""], resources: [secrets], verbs: [create]}
  - {apiGroups: [""], resources: [persistentvolumeclaims], resourceNames: {{ toJson $claims }}, verbs: [get, patch]}
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}
  namespace: {{ quote $.Release.Namespace }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}}
subjects:
  - {kind: ServiceAccount, name: {{ include "lictor.serviceAccountName" (list $name .Values.controller) }}}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  namespace: {{ quote $.Release.Namespace }}
data:
  controller.json: | {{- toPrettyJson $config | nindent 4 }}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}
  namespace: {{ quote $.Release.Namespace }}
spec:
  replicas: 1
  strategy: {type: Recreate}
  progressDeadlineSeconds: 3600
  selector:
    matchLabels: {{ $labels }}
  template:
    metadata:
      labels: {{ include "lictor.podLabels" (list $labels .Values.controller) }}
      # Any change of the servers starts a new controller, which becomes ready when their rollout is complete.
      annotations: {{- merge (dict "lictor/config" (toJson $config | sha256sum)) .Values.controller.podAnnotations | toYaml | nindent 8 }}
    spec:
      {{- include "lictor.pod" (list . .Values.controller) | nindent 6 }}
      serviceAccountName: {{ include "lictor.serviceAccountName" (list $name .Values.controller) }}
      {{- with .Values.controller.affinity }}
      affinity: {{ toJson . }}
      {{- end }}
      containers:
        - name: controller
          command: [lictor-k8s, controller, -config=/etc/lictor-controller/controller.json, "-listen=[$(POD_IP)]:8080"]
          {{- include "lictor.container" (list . .Values.controller) | nindent 10 }}
          readinessProbe:
            httpGet: {path: /ready, port: 8080}
            periodSeconds: 2
          volumeMounts:
            - {name: config, mountPath: /etc/lictor-controller, readOnly: true}
            {{- include "lictor.items" .Values.controller.extraVolumeMounts | indent 12 }}
      volumes:
        {{- include "lictor.items" .Values.controller.extraVolumes | indent 8 }}
        - name: config
          configMap: {name: {{ $name }}}
{{- end }}
