{{- if .Values.client.enabled }}
{{- $name := print (include "lictor.name" .) "-client" }}{{ $labels := include "lictor.labels" $name }}
{{- $scheme := include "lictor.scheme" . }}{{ $port := include "lictor.port" . }}
{{- $gossip := include "lictor.clientGossipPort" . }}{{ $autoEncrypt := and (include "lictor.external" .) .Values.externalServers.autoEncrypt }}
{{- $user := include "lictor.clientUser" . }}
{{- $hostPath := .Values.client.dataHostPath | default "" }}
{{- if eq $hostPath "auto" }}
{{- $hostPath = ternary "" "/var/lib/lictor-k8s" (empty $user) }}
{{- else if and $hostPath (not $user) }}
{{- fail "client.dataHostPath needs a fixed user: set userID or client.podSecurityContext.runAsUser" }}
{{- end }}
{{- $files := include "lictor.configFiles" (list (include "lictor.clientConfig" .) .Values.client.extraConfig) -}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  namespace: {{ quote $.Release.Namespace }}
data: {{- $files | nindent 2 }}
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
    - {name: {{ $scheme }}, port: {{ $port }}}
---
apiVersion: apps/v1
kind: DaemonSet
metadata:
  name: {{ $name }}
  namespace: {{ quote $.Release.Namespace }}
spec:
  selector:
    matchLabels: {{ $labels }}
  template:
    metadata:
      labels: {{ include "lictor.podLabels" (list (include "lictor.componentLabels" $name) .Values.client) }}
      annotations: {{- merge (dict "lictor/config" (sha256sum $files)) .Values.client.podAnnotations | toYaml | nindent 8 }}
    spec:
      {{- include "lictor.pod" (list . .Values.client) | nindent 6 }}
      {{ include "lictor.agentServiceAccount" (list $name .Values.client) }}
      automountServiceAccountToken: false
      {{- with .Values.client.affinity }}
      affinity: {{ toJson . }}
      {{- end }}
      {{- if $hostPath }}
      {{- $container := include "lictor.container" (list . .Values.client) | fromYaml }}
      # Kubernetes does not apply fsGroup to a hostPath.
      initContainers:
        - name: own-data
          command: [chown, -hR, "{{ $user }}", /consul/data]
          {{- pick $container "image" "imagePullPolicy" "resources" | toYaml | nindent 10 }}
          securityContext:
            runAsNonRoot: false
            runAsUser: 0
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL], add: [CHOWN, DAC_OVERRIDE]}
          volumeMounts:
            - {name: data, mountPath: /consul/data}
      {{- end }}
      containers:
        - name: lictor
          args:
            - agent
            - {{ include "lictor.advertise" .Values.client }}
            - -node=$(NODE_NAME)
            {{- if $autoEncrypt }}
            - '-hcl=auto_encrypt { ip_san = ["$(HOST_IP)"] }'
            {{- end }}
          {{- include "lictor.container" (list . .Values.client) | nindent 10 }}
            - name: NODE_NAME
              valueFrom:
                fieldRef: {fieldPath: spec.nodeName}
            {{- if .Values.tls.enabled }}
            {{- include "lictor.tlsEnv" (list "localhost" (include "lictor.clientName" .)) | nindent 12 }}
            {{- end }}
          ports:
            - {name: gossip-tcp, containerPort: {{ $gossip }}{{ include "lictor.hostPort" (list .Values.client $gossip) }}}
            - {name: gossip-udp, containerPort: {{ $gossip }}, protocol: UDP{{ include "lictor.hostPort" (list .Values.client $gossip) }}}
            - {name: {{ $scheme }}, containerPort: {{ $port }}, hostPort: {{ $port }}}
          readinessProbe:
            httpGet: {path: /v1/agent/ready, port: {{ $scheme }}, scheme: {{ upper $scheme }}}
            periodSeconds: 5
            timeoutSeconds: 5
          {{- include "lictor.agentContainer" . | nindent 10 }}
            {{- include "lictor.items" .Values.client.extraVolumeMounts | indent 12 }}
      volumes:
        {{- include "lictor.items" .Values.client.extraVolumes | indent 8 }}
        - name: config
          projected:
            defaultMode: 288 # 0440
            sources:
              - configMap: {name: {{ $name }}}
              {{- if not (include "lictor.external" .) }}
              - secret:
                  name: {{ include "lictor.name" . }}-client-credentials
                  items: [{key: gossip.json, path: gossip.json}, {key: tokens.json, path: tokens.json}]
              {{- else if .Values.externalServers.clientSecret }}
              - secret:
                  name: {{ quote .Values.externalServers.clientSecret }}
                  items: [{key: secrets.hcl, path: secrets.hcl}]
              {{- end }}
        - name: data
          {{- with $hostPath }}
          # The init container changes the owner, so the directory must be the chart's own.
          hostPath: {path: "{{ clean . }}/{{ $.Release.Namespace }}_{{ $name }}", type: DirectoryOrCreate}
          {{- else }}
          emptyDir: {}
          {{- end }}
        - name: tmp
          emptyDir: {}
        {{- if $autoEncrypt }}
        {{- include "lictor.externalVolume" (list "tls" .Values.externalServers.caSecret "ca.crt") | nindent 8 }}
        {{- else if .Values.tls.enabled }}
        {{- include "lictor.tlsVolume" (include "lictor.clientTLSSecret" .) | nindent 8 }}
        {{- end }}
{{- end }}
