# See docs/operations/kubernetes.md.

# Objects are named after the release, unless this is set, as in a subchart. It cannot change after the installation.
fullnameOverride: ""

# The user and group of all pods. "auto" sets none, for a platform that assigns them and an fsGroup, such as OpenShift.
userID: 65532

image:
  # No image is published: build dist/Dockerfile and push it to your registry.
  repository: registry.example.com/lictor
  # Defaults to the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
  pullSecrets: []

# Neither can change after the installation.
datacenter: dc1
domain: consul

# The DNS suffix of the Kubernetes cluster, for the names in the servers' certificate.
clusterDomain: cluster.local

secrets:
  # A Secret with the keys gossip-key, management-token and recovery-token. If empty, they are generated.
  existingSecret: ""

acl:
  defaultPolicy: deny

tls:
  # Encrypts RPC and Raft, and replaces HTTP on port 8500 with HTTPS on 8501. Changing it later interrupts the cluster.
  enabled: true
  # A Secret with ca.crt, tls.crt and tls.key, valid for server.DATACENTER.DOMAIN as both a TLS server and a TLS client.
  # If empty, a CA and certificates are generated and renewed.
  existingSecret: ""
  # The same for client agents, valid for client.DATACENTER.DOMAIN. They need it if existingSecret is set.
  existingClientSecret: ""
  # More names for the servers' generated certificate, such as that of an Ingress.
  extraDNSNames: []
  # More names and addresses for the client agents' generated certificate, such as those of the nodes.
  extraClientDNSNames: []
  extraClientIPAddresses: []

# Runs only the sync or client agents. datacenter, domain, acl and tls.enabled must match the servers.
externalServers:
  enabled: false
  # The HTTP API, for the sync: a name or a load balancer that leads to any server. The port defaults to 8501, or 8500 without TLS.
  host: ""
  port: 0
  # The name in the API's certificate, if it is not the host.
  tlsServerName: ""
  # A Secret with ca.crt. If empty, the sync trusts public CAs.
  caSecret: ""
  # A Secret with the key token.
  syncTokenSecret: ""
  # The client agents' retry_join.
  join: []
  # A Secret whose key secrets.hcl is loaded by client agents, with encrypt and acl.tokens.
  clientSecret: ""
  # Client agents get their certificates from the servers, instead of tls.existingClientSecret.
  autoEncrypt: false

server:
  replicas: 3
  # For agents that have no route to pods, "hostPort" and "hostNetwork" advertise the node's address, with ports 8300 to 8302, and 8503 with TLS.
  # "hostNetwork" also opens the HTTP API and DNS there. The "baseline" Pod Security level forbids both.
  network: pod
  # Neither can change after the installation. An empty class means the default one.
  storage: 10Gi
  storageClass: ""
  # "required" needs one node for each server. "preferred" lets servers share a node, and fail together.
  antiAffinity: required
  # Agent configuration, which overrides the chart's. It is stored in a ConfigMap: put secrets in extraConfigSecret.
  extraConfig: {}
  # A Secret whose key extra.hcl is loaded last.
  extraConfigSecret: ""
  resources:
    requests: {cpu: 500m, memory: 1Gi}
    limits: {memory: 1Gi}
  podAnnotations: {}
  nodeSelector: {}
  tolerations: []
  priorityClassName: ""
  # These values exist for client, sync and controller too. Lists and maps have the format of the Kubernetes API.
  podLabels: {}
  extraEnv: []
  extraVolumes: []
  extraVolumeMounts: []
  topologySpreadConstraints: []
  # A podAntiAffinity replaces the chart's, and with it antiAffinity.
  affinity: {}
  # Each key replaces the same key of the chart's context.
  podSecurityContext: {}
  containerSecurityContext: {}
  # The name defaults to RELEASE-COMPONENT. With neither create nor a name, agents use the namespace's default account.
  serviceAccount: {create: false, name: "", annotations: {}}

# A client agent on every node, with its HTTP API on a host port, which the "baseline" Pod Security level forbids.
client:
  enabled: false
  # As for servers. Gossip uses port 8301 of the node, or 8311 if server.network is not "pod" either.
  network: pod
  # A directory of the node, in which an init container that runs as root creates the data directory.
  # "auto" means /var/lib/lictor-k8s if the user is fixed, and otherwise "". With "", a replaced pod loses its registered services.
  dataHostPath: auto
  extraConfig: {}
  resources:
    requests: {cpu: 50m, memory: 128Mi}
    limits: {memory: 256Mi}
  podAnnotations: {}
  nodeSelector: {}
  tolerations: []
  priorityClassName: ""
  podLabels: {}
  extraEnv: []
  extraVolumes: []
  extraVolumeMounts: []
  topologySpreadConstraints: []
  affinity: {}
  podSecurityContext: {}
  containerSecurityContext: {}
  serviceAccount: {create: false, name: "", annotations: {}}

# The Service RELEASE-ui, on port 443, or 80 without TLS. It also serves the HTTP API.
ui:
  enabled: true
  type: ClusterIP
  annotations: {}
  ingress:
    enabled: false
    className: ""
    hosts: []
    # A Secret with the certificate for these hosts.
    tlsSecret: ""
    # With tls.enabled, tell the ingress controller here that the backend uses HTTPS.
    annotations: {}

# The Service RELEASE-dns, on port 53. DNS queries need no token and can resolve every service.
dns:
  enabled: true
  type: ClusterIP
  # A fixed address keeps the CoreDNS configuration valid after a reinstallation.
  clusterIP: ""
  annotations: {}

# Registers Kubernetes Services in the catalog. docs/reference/kubernetes-sync.md describes the settings.
sync:
  enabled: false
  replicas: 2
  # Each Kubernetes cluster needs its own.
  nodeName: k8s-sync
  tag: k8s
  servicePrefix: ""
  addNamespaceSuffix: true
  defaultSync: true
  allowNamespaces: ["*"]
  denyNamespaces: [kube-system, kube-public]
  syncClusterIPServices: true
  syncLoadBalancerEndpoints: false
  nodePortSyncType: ExternalFirst
  # How long no sync may run before its instances become critical. 0s means never.
  criticalAfter: 0s
  takeOver: false
  extraArgs: []
  resources:
    requests: {cpu: 50m, memory: 128Mi}
    limits: {memory: 512Mi}
  podAnnotations: {}
  nodeSelector: {}
  tolerations: []
  priorityClassName: ""
  podLabels: {}
  extraEnv: []
  extraVolumes: []
  extraVolumeMounts: []
  topologySpreadConstraints: []
  affinity: {}
  podSecurityContext: {}
  containerSecurityContext: {}
  serviceAccount: {create: true, name: "", annotations: {}}

# Generates Secrets and ACL tokens, and replaces outdated server pods.
controller:
  resources:
    requests: {cpu: 10m, memory: 32Mi}
    limits: {memory: 128Mi}
  podAnnotations: {}
  nodeSelector: {}
  tolerations: []
  priorityClassName: ""
  podLabels: {}
  extraEnv: []
  extraVolumes: []
  extraVolumeMounts: []
  topologySpreadConstraints: []
  affinity: {}
  podSecurityContext: {}
  containerSecurityContext: {}
  serviceAccount: {create: true, name: "", annotations: {}}

# Needs the Prometheus Operator. Sets the labels that dist/monitoring expects.
serviceMonitor:
  enabled: false
  interval: 15s
  labels: {}
