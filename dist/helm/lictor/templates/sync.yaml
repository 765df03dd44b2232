{{- if .Values.sync.enabled }}
{{- $name := print (include "lictor.name" .) "-sync" }}{{ $labels := include "lictor.labels" $name }}{{ $sync := .Values.sync }}
{{- $role := printf "%s:%s" .Release.Namespace $name -}}
{{ include "lictor.serviceAccount" (list . $name $sync) }}
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ quote $role }}
rules:
  - {apiGroups: [""], resources: [services, nodes], verbs: [list, watch]}
  - {apiGroups: [discovery.k8s.io], resources: [endpointslices], verbs: [list, watch]}
  - {apiGroups: [""], resources: [namespaces], resourceNames: [kube-system], verbs: [get]}
  - {apiGroups: [""], resources: [events], verbs: [create]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ quote $role }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ quote $role }}}
subjects:
  - {kind: ServiceAccount, name: {{ include "lictor.serviceAccountName" (list $name $sync) }}, namespace: {{ quote .Release.Namespace }}}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  namespace: {{ quote $.Release.Namespace }}
  labels: {{ $labels }}
spec:
  clusterIP: None
  selector: {{ include "lictor.componentLabels" $name }}
  ports:
    - {name: metrics, port: 8080}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}
  namespace: {{ quote $.Release.Namespace }}
spec:
  replicas: {{ $sync.replicas }}
  selector:
    matchLabels: {{ $labels }}
  template:
    metadata:
      labels: {{ include "lictor.podLabels" (list (include "lictor.componentLabels" $name) $sync) }}
      {{- with $sync.podAnnotations }}
      annotations: {{ toJson . }}
      {{- end }}
    spec:
      {{- include "lictor.pod" (list . $sync) | nindent 6 }}
      serviceAccountName: {{ include "lictor.serviceAccountName" (list $name $sync) }}
      affinity:
        {{- range $key, $value := $sync.affinity }}
        {{ $key }}: {{ toJson $value }}
        {{- end }}
        {{- if not (dig "affinity" "podAntiAffinity" "" $sync) }}
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {{ $labels }}
        {{- end }}
      containers:
        - name: sync
          command: [lictor-k8s, sync]
          args:
            - "-listen=[$(POD_IP)]:8080"
            - -consul-node-name={{ $sync.nodeName }}
            {{- /* Kubernetes expands $(NAME) in arguments, and $$ escapes it. */}}
            - {{ print "-consul-k8s-tag=" $sync.tag | replace "$" "$$" | toJson }}
            - -consul-service-prefix={{ $sync.servicePrefix }}
            - -add-k8s-namespace-suffix={{ $sync.addNamespaceSuffix }}
            - -k8s-default-sync={{ $sync.defaultSync }}
            {{- range $sync.allowNamespaces }}
            - -allow-k8s-namespace={{ . }}
            {{- end }}
            {{- range $sync.denyNamespaces | default (list "") }}
            - -deny-k8s-namespace={{ . }}
            {{- end }}
            - -sync-clusterip-services={{ $sync.syncClusterIPServices }}
            - -sync-lb-services-endpoints={{ $sync.syncLoadBalancerEndpoints }}
            - -node-port-sync-type={{ $sync.nodePortSyncType }}
            - -critical-after={{ $sync.criticalAfter }}
            - -take-over={{ $sync.takeOver }}
            {{- range $sync.extraArgs }}
            - {{ replace "$" "$$" . | toJson }}
            {{- end }}
          {{- include "lictor.container" (list . $sync) | nindent 10 }}
            {{- if include "lictor.external" . }}
            {{- include "lictor.externalSyncEnv" . | nindent 12 }}
            {{- else }}
            - {name: CONSUL_HTTP_TOKEN_FILE, value: /consul/token/token}
            {{- if .Values.tls.enabled }}
            {{- include "lictor.tlsEnv" (list (include "lictor.name" .) (include "lictor.serverName" .)) | nindent 12 }}
            {{- else }}
            - {name: CONSUL_HTTP_ADDR, value: "http://{{ include "lictor.name" . }}:8500"}
            {{- end }}
            {{- end }}
          ports:
            - {name: metrics, containerPort: 8080}
          livenessProbe:
            httpGet: {path: /health/live, port: metrics}
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: {path: /health/ready, port: metrics}
            periodSeconds: 5
          volumeMounts:
            - {name: token, mountPath: /consul/token, readOnly: true}
            {{- if .Values.tls.enabled }}
            - {name: tls, mountPath: /consul/tls, readOnly: true}
            {{- end }}
            {{- include "lictor.items" $sync.extraVolumeMounts | indent 12 }}
      volumes:
        {{- include "lictor.items" $sync.extraVolumes | indent 8 }}
        {{- if include "lictor.external" . }}
        {{- include "lictor.externalVolume" (list "token" .Values.externalServers.syncTokenSecret "token") | nindent 8 }}
        {{- include "lictor.externalVolume" (list "tls" .Values.externalServers.caSecret "ca.crt") | nindent 8 }}
        {{- else }}
        - name: token
          secret:
            secretName: {{ include "lictor.name" . }}-sync-credentials
            defaultMode: 288 # 0440
            items: [{key: token, path: token}]
        {{- if .Values.tls.enabled }}
        - name: tls
          secret:
            secretName: {{ include "lictor.name" . }}-ca-cert
            items: [{key: ca.crt, path: ca.crt}]
        {{- end }}
        {{- end }}
{{- end }}
