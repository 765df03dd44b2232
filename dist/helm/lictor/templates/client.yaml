{{- if .Values.client.enabled }}
{{- $name := print (include "lictor.name" .) "-client" }}{{ $labels := include "lictor.labels" $name }}
{{- $scheme := include "lictor.scheme" . }}{{ $port := include "lictor.port" . }}
{{- $files := include "lictor.configFiles" (list (include "lictor.agentConfig" .) .Values.client.extraConfig) -}}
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
  selector: {{ $labels }}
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
      labels: {{ include "lictor.podLabels" (list $labels .Values.client) }}
      annotations: {{- merge (dict "lictor/config" (sha256sum $files)) .Values.client.podAnnotations | toYaml | nindent 8 }}
    spec:
      {{- include "lictor.pod" (list . .Values.client) | nindent 6 }}
      {{ include "lictor.agentServiceAccount" (list $name .Values.client) }}
      automountServiceAccountToken: false
      {{- with .Values.client.affinity }}
      affinity: {{ toJson . }}
      {{- end }}
      containers:
        - name: lictor
          args: [agent, "-advertise=$(POD_IP)", "-node=$(NODE_NAME)"]
          {{- include "lictor.container" (list . .Values.client) | nindent 10 }}
            - name: NODE_NAME
              valueFrom:
                fieldRef: {fieldPath: spec.nodeName}
            {{- if .Values.tls.enabled }}
            {{- include "lictor.tlsEnv" (list "localhost" (include "lictor.clientName" .)) | nindent 12 }}
            {{- end }}
          ports:
            - {name: gossip-tcp, containerPort: 8301}
            - {name: gossip-udp, containerPort: 8301, protocol: UDP}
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
              - secret:
                  name: {{ include "lictor.name" . }}-credentials
                  items: [{key: client.json, path: secrets.json}]
        - name: data
          emptyDir: {}
        - name: tmp
          emptyDir: {}
        {{- if .Values.tls.enabled }}
        {{- include "lictor.tlsVolume" (include "lictor.clientTLSSecret" .) | nindent 8 }}
        {{- end }}
{{- end }}
