package wanroute

import "time"

// A Step is the part of a route at which an attempt failed.
type Step string

// The steps.
const (
	StepLocalGateway    Step = "local-gateway"    // it did not accept the connection
	StepRemoteGateway   Step = "remote-gateway"   // it was not reached, or did not pass the connection to a server
	StepServer          Step = "server"           // its own address did not respond
	StepCertificateName Step = "certificate-name" // the server's certificate lacks server.DATACENTER.DOMAIN
	StepTLS             Step = "tls"              // the handshake failed for another reason, such as a different CA
)

// An Attempt is the last use of a route.
type Attempt struct {
	Kind       Kind      // `local-gateway`, `remote-gateway`, `primary-gateway` or `direct`
	Address    string    // of the first hop
	Node       string    // the server that was dialed; empty for a join
	Time       time.Time // when the attempt started
	Connected  bool      // the first hop accepted the TCP connection
	FailedStep Step      // `local-gateway`, `remote-gateway`, `server`, `certificate-name` or `tls`; empty after a success
	Error      string
}

// Status is one server's view of WAN federation through mesh gateways.
type Status struct {
	Node              string
	Datacenter        string
	PrimaryDatacenter string
	Configured        bool     // connect.enable_mesh_gateway_wan_federation is set
	Usable            bool     // the other settings allow it; otherwise a warning at startup says why
	InEffect          bool     // it is also enabled in this datacenter
	LocalGateways     []string // the addresses of this datacenter's gateways that expose the servers
	PrimaryGateways   []string // primary_gateways, after cloud discovery
	JoinError         string   // why the last join of the primary failed; empty while one of its servers is alive
	JoinRefused       bool     // that join needs an operator, because the primary may be a new cluster
	Datacenters       []DatacenterStatus
}

// DatacenterStatus describes the routes to another datacenter.
type DatacenterStatus struct {
	Datacenter   string
	AliveServers int      // in WAN gossip
	Gateways     []string // the WAN addresses of the gateways that it has reported to expose its servers
	Route        Kind     // the kind that new connections try first; empty if none has worked, or if gateways are not used
	Attempts     []Attempt
}
