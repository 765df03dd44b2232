{{- define "lictor.serverFiles" }}{{ include "lictor.configFiles" (list (include "lictor.serverConfig" .) .Values.server.extraConfig) }}{{ end }}

{{- define "lictor.serverSpec" -}}
{{- $name := include "lictor.name" . }}{{ $labels := include "lictor.labels" $name }}{{ $server := .Values.server -}}
serviceName: {{ $name }}-server
replicas: {{ $server.replicas }}
# The first pod cannot become ready without the others.
podManagementPolicy: Parallel
# A RollingUpdate would stop a server while another is down, so {{ $name }}-controller replaces the pods.
updateStrategy: {type: OnDelete, rollingUpdate: null}
selector:
  matchLabels: {{ $labels }}
template:
  metadata:
    labels: {{ include "lictor.podLabels" (list (include "lictor.serverPodLabels" $name) $server) }}
    annotations: {{- merge (dict "lictor/config" (include "lictor.serverFiles" . | sha256sum)) $server.podAnnotations | toYaml | nindent 6 }}
  spec:
    {{- include "lictor.pod" (list . $server) | nindent 4 }}
    {{ include "lictor.agentServiceAccount" (list (print $name "-server") $server) }}
    # The preStop hook needs the token, and surplus servers leave one after another.
    automountServiceAccountToken: true
    terminationGracePeriodSeconds: 180
    affinity:
      {{- range $key, $value := $server.affinity }}
      {{ $key }}: {{ toJson $value }}
      {{- end }}
      {{- if not (dig "affinity" "podAntiAffinity" "" $server) }}
      podAntiAffinity:
        {{- if eq $server.antiAffinity "required" }}
        requiredDuringSchedulingIgnoredDuringExecution:
          - topologyKey: kubernetes.io/hostname
            labelSelector:
              matchLabels: {{ $labels }}
        {{- end }}
        preferredDuringSchedulingIgnoredDuringExecution:
          {{- range list "topology.kubernetes.io/zone" "kubernetes.io/hostname" }}
          - weight: 100
            podAffinityTerm:
              topologyKey: {{ . }}
              labelSelector:
                matchLabels: {{ $labels }}
          {{- end }}
      {{- end }}
    containers:
      - name: lictor
        # Setting "command" would bypass the entry point.
        args:
          - agent
          - {{ include "lictor.advertise" $server }}
          {{- if eq (toString $server.network) "hostNetwork" }}
          # The host name is that of the node.
          - -node=$(POD_NAME)
          {{- end }}
        {{- include "lictor.container" (list . $server) | nindent 8 }}
          {{- if .Values.tls.enabled }}
          {{- include "lictor.tlsEnv" (list "localhost" (include "lictor.serverName" .)) | nindent 10 }}
          {{- end }}
        ports:
          - {name: rpc, containerPort: 8300{{ include "lictor.hostPort" (list $server 8300) }}}
          - {name: gossip-tcp, containerPort: 8301{{ include "lictor.hostPort" (list $server 8301) }}}
          - {name: gossip-udp, containerPort: 8301, protocol: UDP{{ include "lictor.hostPort" (list $server 8301) }}}
          {{- if include "lictor.onHost" $server }}
          - {name: wan-tcp, containerPort: 8302, hostPort: 8302}
          - {name: wan-udp, containerPort: 8302, protocol: UDP, hostPort: 8302}
          {{- end }}
          - {name: {{ include "lictor.scheme" . }}, containerPort: {{ include "lictor.port" . }}}
          {{- if .Values.tls.enabled }}
          - {name: grpc, containerPort: 8503{{ include "lictor.hostPort" (list $server 8503) }}}
          {{- end }}
          - {name: dns-tcp, containerPort: 8600}
          - {name: dns-udp, containerPort: 8600, protocol: UDP}
        lifecycle: {{- include "lictor.preStop" . | nindent 10 }}
        readinessProbe:
          # The next eviction must wait until this server has caught up and votes. Without a leader, it still answers DNS.
          httpGet: {path: "/v1/agent/ready?voter&leaderless", port: {{ include "lictor.scheme" . }}, scheme: {{ include "lictor.scheme" . | upper }}}
          periodSeconds: 5
          timeoutSeconds: 5
        {{- include "lictor.agentContainer" . | nindent 8 }}
          {{- include "lictor.items" $server.extraVolumeMounts | indent 10 }}
    volumes:
      {{- include "lictor.items" $server.extraVolumes | indent 6 }}
      - name: config
        projected:
          defaultMode: 288 # 0440
          sources:
            - configMap: {name: {{ quote $name }}}
            - secret:
                name: {{ $name }}-server-credentials
                items: [{key: gossip.json, path: gossip.json}, {key: tokens.json, path: tokens.json}]
            {{- with $server.extraConfigSecret }}
            - secret:
                name: {{ quote . }}
                items: [{key: extra.hcl, path: z-extra.hcl}]
            {{- end }}
      - name: tmp
        emptyDir: {}
      {{- if .Values.tls.enabled }}
      {{- include "lictor.tlsVolume" (include "lictor.serverTLSSecret" .) | nindent 6 }}
      {{- end }}
volumeClaimTemplates:
  - metadata:
      name: data
    spec:
      accessModes: [ReadWriteOnce]
      {{- with $server.storageClass }}
      storageClassName: {{ quote . }}
      {{- end }}
      resources:
        requests: {storage: {{ $server.storage }}}
{{- end -}}

{{- if not (include "lictor.external" .) }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ quote (include "lictor.name" .) }}
  namespace: {{ quote $.Release.Namespace }}
data: {{- include "lictor.serverFiles" . | nindent 2 }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ quote (include "lictor.name" .) }}
  namespace: {{ quote $.Release.Namespace }}
spec:
  # The controller sets 0 while the cluster cannot spare a server.
  maxUnavailable: 1
  selector:
    matchLabels: {{ include "lictor.serverSelector" (list . false) }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ quote (include "lictor.name" .) }}
  namespace: {{ quote $.Release.Namespace }}
  annotations:
    lictor/checksum: {{ include "lictor.serverSpec" . | sha256sum | quote }}
spec: {{- include "lictor.serverSpec" . | nindent 2 }}
{{- end }}
