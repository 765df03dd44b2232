# Sets the values that all components have, within the restricted Pod Security level.
userID: auto
server: &pod
  podLabels: {own-label: a}
  extraEnv: [{name: OWN_VARIABLE, value: a}]
  extraVolumes: [{name: own, configMap: {name: own-config-map}}]
  extraVolumeMounts: [{name: own, mountPath: /own-mount}]
  affinity:
    nodeAffinity:
      requiredDuringSchedulingIgnoredDuringExecution:
        nodeSelectorTerms: [{matchExpressions: [{key: own-node-label, operator: Exists}]}]
  topologySpreadConstraints: [{maxSkew: 1, topologyKey: own-topology, whenUnsatisfiable: ScheduleAnyway, labelSelector: {}}]
  podSecurityContext: {fsGroup: 4242}
  containerSecurityContext: {seccompProfile: {type: Localhost, localhostProfile: own.json}}
  serviceAccount: {create: true, annotations: {example.com/role: own-role}}
client: *pod
controller: *pod
sync:
  <<: *pod
  enabled: true
ui:
  ingress: {enabled: true, className: nginx, hosts: [lictor.example.com], tlsSecret: ui}
