package problem

import "time"

// The problems of the HTTP and gRPC listeners. Whoever reaches a port can cause a refusal, so none needs action.
const (
	ReadHiddenByACLs        Code = "read_hidden_by_acls"
	HTTPSRefused            Code = "https_refused"
	GRPCListenFailed        Code = "grpc_listen_failed"
	GRPCRefused             Code = "grpc_refused"
	GRPCCertificateRejected Code = "grpc_certificate_rejected"
	ConnectionLimit         Code = "connection_limit"
	DataplaneDisabled       Code = "dataplane_disabled"
	XDSRefused              Code = "xds_refused"
	PeeringRefused          Code = "peering_refused"
)

func listenerKinds() []Kind {
	return []Kind{
		// It outlasts the longest default wait of a blocking query, so that a watch keeps it listed.
		{Code: ReadHiddenByACLs, Expires: 11 * time.Minute, Repeat: 10 * time.Minute,
			Summary: "ACLs hid everything that a read matched",
			Advice: "The client got an empty result and no error. If it should see the data, give it a token that may read it. " +
				"A key prefix needs a key_prefix rule, and a service's instances need both service:read and node:read. " +
				"A watch in the agent's configuration takes its own token. This problem ends 11 minutes after the last such read."},
		{Code: HTTPSRefused, Causes: []Code{CertificateInvalid}, Quiet: true,
			Summary: "a client's TLS handshake on the HTTPS port failed",
			Advice: "The client must use https://, trust this agent's CA, dial a name in its certificate, and support tls_min_version. " +
				"With verify_incoming, it also needs a valid certificate from that CA."},
		{Code: GRPCListenFailed, After: AtOnce, Expires: Never,
			Summary: "failed to open gRPC listener",
			Advice:  "Free the port or choose another, or -1 if no proxy or peer needs it. Its address must belong to this host. Then restart the agent."},
		{Code: GRPCRefused, Causes: []Code{CertificateInvalid}, Quiet: true,
			Summary: "a gRPC client's TLS settings do not match the port",
			Advice:  "Use ports.grpc_tls with TLS, and ports.grpc without. With verify_incoming, the client needs a certificate from this agent's CA."},
		{Code: GRPCCertificateRejected, Causes: []Code{CertificateInvalid},
			Summary: "a gRPC client rejected this agent's certificate",
			Advice:  "Restart the proxy with the current CA, and check that the certificate has the name that the proxy expects."},
		{Code: ConnectionLimit,
			Summary: "refused a client that has too many connections",
			Advice: "Look for a program that leaks connections. If the address is a load balancer or runs many proxies, raise the limit that the error names. " +
				"If file descriptors are low, raise ulimit -n."},
		{Code: DataplaneDisabled,
			Summary: "refused a call from consul-dataplane or consul-k8s",
			Advice:  "This is a client agent. Point the caller at the servers."},
		{Code: XDSRefused,
			Summary: "refused a proxy's xDS stream",
			Advice: `After "ACL not found", the token is unknown here, deleted or expired: restart the proxy with another one. ` +
				`After "Permission denied", it needs a token with service:write on its service. ` +
				"Otherwise start it with lictor connect envoy and a supported Envoy."},
		{Code: PeeringRefused,
			Summary: "refused a connection from a cluster peer",
			Advice:  "Generate a new peering token, and establish the peering with it on the peer. If you deleted the peering, delete it on the peer too."},
	}
}
