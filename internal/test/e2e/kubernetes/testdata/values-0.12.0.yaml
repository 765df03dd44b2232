# The defaults of the chart of 0.12.0.
fullnameOverride: ""
userID: 65532
image:
  repository: registry.example.com/lictor
  tag: ""
  pullPolicy: IfNotPresent
  pullSecrets: []
datacenter: dc1
domain: consul
clusterDomain: cluster.local
secrets:
  existingSecret: ""
  configSecret: ""
acl:
  defaultPolicy: deny
tls:
  enabled: true
  existingSecret: ""
  existingClientSecret: ""
  extraDNSNames: []
  extraClientDNSNames: []
  extraClientIPAddresses: []
externalServers:
  enabled: false
  host: ""
  port: 0
  tlsServerName: ""
  caSecret: ""
  syncTokenSecret: ""
  join: []
  clientSecret: ""
  autoEncrypt: false
server:
  replicas: 3
  network: pod
  storage: 10Gi
  storageClass: ""
  antiAffinity: required
  extraConfig: {}
  extraConfigSecret: ""
  resources:
    requests: {cpu: 500m, memory: 1Gi}
    limits: {memory: 1Gi}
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
client:
  enabled: false
  network: pod
  dataHostPath: ""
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
ui:
  enabled: true
  type: ClusterIP
  annotations: {}
  ingress:
    enabled: false
    className: ""
    hosts: []
    tlsSecret: ""
    annotations: {}
dns:
  enabled: true
  type: ClusterIP
  clusterIP: ""
  annotations: {}
dataplane:
  enabled: false
sync:
  enabled: false
  replicas: 2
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
serviceMonitor:
  enabled: false
  interval: 15s
  labels: {}
