package consulversion

// Each version in this file is one from which every later release has the feature. Backports to older series do not count.
// To date a field, find the first release of Consul's api module that has it, and take the Consul release of that time.

// Oldest and Newest are the first and the last series that Lictor works with.
var Oldest, Newest = v1(7, 0), v2(1, 0)

// baseline is the series that Lictor behaves as.
var baseline = v1(21, 0)

// RunVersions lists the releases that Lictor was run with.
func RunVersions() []string { return []string{"1.7.3", "1.16.4", "1.21.4"} }

// v1 returns Consul 1.minor.patch.
func v1(minor, patch int) Version { return Version{1, minor, patch} }

// v2 returns Consul 2.minor.patch.
func v2(minor, patch int) Version { return Version{2, minor, patch} }

// ACL features.
var (
	PolicyByName           = Feature{"reading a policy by name", v1(8, 0)}
	AuthMethodTokenOptions = Feature{"MaxTokenTTL, TokenLocality or DisplayName", v1(8, 0)}
	JWTAuthMethod          = Feature{"an auth method of type jwt", v1(8, 0)}
	NodeIdentities         = Feature{"a node identity", v1(8, 1)}
	MeshACLRule            = Feature{"a mesh rule", v1(11, 0)}
	AWSIAMAuthMethod       = Feature{"an auth method of type aws-iam", v1(12, 0)}
	ExpandedTokens         = Feature{"an expanded token", v1(12, 0)}
	BootstrapSecret        = Feature{"BootstrapSecret", v1(15, 0)}
	TokensByService        = Feature{"listing tokens by service name", v1(16, 2)}
	TemplatedPolicies      = Feature{"a templated policy", v1(17, 0)}
	PolicyBindingRules     = Feature{"a binding rule of type policy", v1(18, 0)}
)

// templates has the templated policies that came after TemplatedPolicies.
var templates = map[string]Version{"builtin/api-gateway": v1(17, 2), "builtin/nomad-client": v1(17, 2)}

// Features of the catalog and prepared queries.
var (
	Gateways           = Feature{"an ingress or terminating gateway", v1(8, 0)}
	FederationStates   = Feature{"a federation state", v1(8, 0)}
	IngressQueries     = Feature{"an ingress query", v1(8, 0)}
	SocketPaths        = Feature{"a service with a socket path", v1(10, 0)}
	TransparentProxy   = Feature{"a transparent proxy", v1(10, 0)}
	VirtualIPs         = Feature{"a virtual IP", v1(11, 0)}
	Peering            = Feature{"a request for a peer", v1(13, 0)}
	MergeCentralConfig = Feature{"merge-central-config", v1(13, 0)}
	FailoverTargets    = Feature{"Failover.Targets", v1(13, 0)}
	FailoverToPeers    = Feature{"a peer in Failover.Targets", v1(14, 0)}
	ServiceListFilter  = Feature{"a filter on the service list", v1(14, 0)}
	APIGateways        = Feature{"an API gateway", v1(15, 0)}
	Subscriptions      = Feature{"a subscription in the form that Lictor sends", v1(15, 0)}
	ManualVirtualIPs   = Feature{"a manual virtual IP", v1(16, 0)}
	Locality           = Feature{"a service with a locality", v1(16, 0)}
	SessionChecks      = Feature{"a session check", v1(21, 0)}
	NamedPorts         = Feature{"a service with named ports", v1(22, 0)}
)

// Features of the service mesh and the agent.
var (
	IntentionFilter      = Feature{"a filter on intentions", v1(8, 0)}
	ConfigIntentions     = Feature{"storing intentions as config entries", v1(9, 0)}
	L7Intentions         = Feature{"an intention with L7 permissions", v1(9, 0)}
	ReplicationByKind    = Feature{"replicating config entries by kind", v1(9, 0)}
	ConfigEntryDeleteCAS = Feature{"deleting a config entry with check-and-set", v1(11, 0)}
	GRPCTLSPort          = Feature{"ports.grpc_tls", v1(14, 0)}
	ConfigEntryFilter    = Feature{"a filter on config entries", v1(16, 0)}
	RequestHeaderLimit   = Feature{"MaxRequestHeadersKB", v2(0, 0)}
)

// Features of snapshots and the data directory.
var (
	SHA256FileNames    = Feature{"naming registration files by SHA-256", v1(11, 0)}
	AgentRecoveryToken = Feature{"the token name agent_recovery", v1(11, 0)}
	VaultAuthMethod    = Feature{"AuthMethod of the Vault CA", v1(11, 0)}
	GatewayVirtualIPs  = Feature{"a virtual IP behind a terminating gateway", v1(11, 2)}
	RegistrationToken  = Feature{"the config_file_service_registration token", v1(15, 0)}
	DNSToken           = Feature{"the dns token", v1(17, 0)}
	// CAKeyIDWithType has the oldest recorded version with the feature. Older ones may have it too.
	CAKeyIDWithType = Feature{"a CA key ID that depends on the key type", v1(16, 0)}
)

// kinds has the config entry kinds that Oldest lacks.
var kinds = map[string]Version{
	"ingress-gateway": v1(8, 0), "terminating-gateway": v1(8, 0), "service-intentions": v1(9, 0), "mesh": v1(10, 0), "exported-services": v1(11, 0),
	"api-gateway": v1(15, 0), "bound-api-gateway": v1(15, 0), "http-route": v1(15, 0), "tcp-route": v1(15, 0), "inline-certificate": v1(15, 0),
	"sameness-group": v1(16, 0), "jwt-provider": v1(16, 0), "file-system-certificate": v1(19, 0),
}

// fields has the config entry fields that came after their kind. The first of these keys that exists applies: "Parent.Name",
// "kind/Name" for any depth in that kind, and "Name". The parent of a top-level field is the kind.
var fields = byField(map[Version][]string{
	v1(8, 4):  {"Meta"},
	v1(9, 0):  {"LoadBalancer", "LoadBalancer.Policy"},
	v1(10, 0): {"service-defaults.Mode", "proxy-defaults.Mode", "TransparentProxy", "UpstreamConfig"},
	v1(11, 0): {"RequestHeaders", "ResponseHeaders", "SDS", "Listeners.TLS", "Services.TLS"},
	v1(12, 0): {"mesh.TLS", "TLSMinVersion", "TLSMaxVersion", "CipherSuites"},
	v1(12, 2): {"mesh.HTTP"},
	v1(13, 0): {"service-defaults.Destination", "MaxInboundConnections", "Sources.Peer"},
	v1(13, 3): {"LocalConnectTimeoutMs", "LocalRequestTimeoutMs", "EnforcingConsecutive5xx", "ingress-gateway.Defaults",
		"Services.MaxConnections", "Services.MaxPendingRequests", "Services.MaxConcurrentRequests"},
	v1(14, 0): {"Peer", "Targets", "mesh.Peering", "RetryOn", "BalanceInboundConnections", "BalanceOutboundConnections"},
	v1(15, 0): {"EnvoyExtensions", "AccessLogs", "IdleTimeout", "ingress-gateway/PassiveHealthCheck", "service-defaults/Peer"},
	v1(15, 1): {"service-resolver.RequestTimeout"},
	v1(16, 0): {"MutualTLSMode", "AllowEnablingPermissiveMutualTLS", "SamenessGroup", "FailoverPolicy", "service-resolver/Policy",
		"PrioritizeByLocality", "JWT", "MaxEjectionPercent", "BaseEjectionTime", "ConsulVersion", "EnvoyVersion"},
	v1(16, 2): {"JWKSCluster"},
	v1(17, 0): {"RateLimits", "RetryFilter", "TimeoutFilter", "ResponseFilters", "http-route/JWT", "Listeners.Override", "Listeners.Default"},
	v1(18, 0): {"CaseInsensitive"},
	v1(19, 0): {"DisableAutoHostRewrite"},
	v1(19, 2): {"ValidateClusters"},
	v1(20, 1): {"RequestNormalization", "Header.Contains", "IgnoreCase"},
	v1(21, 0): {"UseSNI"},

	RequestHeaderLimit.Since: {"MaxRequestHeadersKB"},
})

func byField(added map[Version][]string) map[string]Version {
	since := map[string]Version{}
	for v, keys := range added {
		for _, key := range keys {
			since[key] = v
		}
	}
	return since
}
