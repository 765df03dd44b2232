{{- $name := print .Release.Name "-controller" }}{{ $labels := include "lictor.labels" $name }}
{{- $config := include "lictor.controllerConfig" . | fromYaml }}
{{- $pods := splitList " " (include "lictor.serverPods" .) -}}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}
rules:
  - {apiGroups: [apps], resources: [statefulsets], resourceNames: [{{ quote .Release.Name }}], verbs: [get]}
  - {apiGroups: [""], resources: [pods], resourceNames: {{ toJson $pods }}, verbs: [get, delete]}
  - {apiGroups: [""], resources: [pods/eviction], resourceNames: {{ toJson $pods }}, verbs: [create]}
  {{- with list $config.CASecret $config.ExistingSecret | compact }}
  - {apiGroups: [""], resources: [secrets], resourceNames: {{ toJson . }}, verbs: [get]}
  {{- end }}
  {{- if $config.Credentials }}
  {{- $secrets := list $config.Credentials }}{{ range $config.Certificates }}{{ $secrets = append $secrets .Secret }}{{ end }}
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
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}}
subjects:
  - {kind: ServiceAccount, name: {{ $name }}}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
data:
  controller.json: | {{- toPrettyJson $config | nindent 4 }}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}
spec:
  replicas: 1
  strategy: {type: Recreate}
  progressDeadlineSeconds: 3600
  selector:
    matchLabels: {{ $labels }}
  template:
    metadata:
      labels: {{ $labels }}
      # Any change of the servers starts a new controller, which becomes ready when their rollout is complete.
      annotations: {{- merge (dict "lictor/config" (toJson $config | sha256sum)) .Values.controller.podAnnotations | toYaml | nindent 8 }}
    spec:
      {{- include "lictor.pod" (list . .Values.controller) | nindent 6 }}
      serviceAccountName: {{ $name }}
      containers:
        - name: controller
          command: [lictor-k8s, controller, -config=/etc/lictor-controller/controller.json, "-listen=[$(POD_IP)]:8080"]
          {{- include "lictor.container" (list . .Values.controller) | nindent 10 }}
          readinessProbe:
            httpGet: {path: /ready, port: 8080}
            periodSeconds: 2
          volumeMounts:
            - {name: config, mountPath: /etc/lictor-controller, readOnly: true}
      volumes:
        - name: config
          configMap: {name: {{ $name }}}
