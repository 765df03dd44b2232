# Three servers on three nodes, with ACLs and gossip encryption but no TLS.
# Set the image and create the Secret "lictor" first: see docs/operations/deployment.md.
apiVersion: v1
kind: ConfigMap
metadata:
  name: lictor
data:
  server.hcl: |
    server           = true
    bootstrap_expect = 3
    data_dir         = "/consul/data"
    client_addr      = "0.0.0.0"
    retry_join       = ["lictor-0.lictor-server", "lictor-1.lictor-server", "lictor-2.lictor-server"]

    acl {
      enabled                  = true
      default_policy           = "deny"
      enable_token_persistence = true
    }

    autopilot {
      min_quorum = 3
    }

    ui_config {
      enabled = true
    }
---
apiVersion: v1
kind: Service
metadata:
  name: lictor-server
spec:
  clusterIP: None
  # Servers must find each other before they can elect a leader and become ready.
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: lictor}
  ports:
    - {name: rpc, port: 8300}
    - {name: gossip-tcp, port: 8301}
    - {name: gossip-udp, port: 8301, protocol: UDP}
---
apiVersion: v1
kind: Service
metadata:
  name: lictor
spec:
  selector: {app.kubernetes.io/name: lictor}
  ports:
    - {name: http, port: 8500, targetPort: http}
    - {name: dns-tcp, port: 53, targetPort: dns-tcp}
    - {name: dns-udp, port: 53, targetPort: dns-udp, protocol: UDP}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: lictor
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {app.kubernetes.io/name: lictor}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: lictor
spec:
  serviceName: lictor-server
  replicas: 3
  # The first pod cannot become ready without the others.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app.kubernetes.io/name: lictor}
  template:
    metadata:
      labels: {app.kubernetes.io/name: lictor}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 30
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app.kubernetes.io/name: lictor}
      containers:
        - name: lictor
          image: registry.example.com/lictor:VERSION
          # Setting "command" would bypass the entry point.
          args: [agent, "-advertise=$(POD_IP)"]
          env:
            - name: POD_IP
              valueFrom:
                fieldRef: {fieldPath: status.podIP}
          ports:
            - {name: rpc, containerPort: 8300}
            - {name: gossip-tcp, containerPort: 8301}
            - {name: gossip-udp, containerPort: 8301, protocol: UDP}
            - {name: http, containerPort: 8500}
            - {name: dns-tcp, containerPort: 8600}
            - {name: dns-udp, containerPort: 8600, protocol: UDP}
          startupProbe:
            exec: {command: [lictor-healthcheck]}
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 120
          livenessProbe:
            exec: {command: [lictor-healthcheck]}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            # A rolling update or an eviction stops the next server only once this one has caught up and votes.
            httpGet: {path: "/v1/agent/ready?voter", port: http}
            periodSeconds: 5
            timeoutSeconds: 5
          resources:
            requests: {cpu: 500m, memory: 1Gi}
            limits: {memory: 1Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /consul/data}
            - {name: config, mountPath: /consul/config, readOnly: true}
            - {name: tmp, mountPath: /tmp}
      volumes:
        - name: config
          projected:
            defaultMode: 288 # 0440
            sources:
              - configMap: {name: lictor}
              - secret:
                  name: lictor
                  items: [{key: secrets.hcl, path: secrets.hcl}]
        - name: tmp
          emptyDir: {}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 10Gi}
