// Package catalog stores nodes, services and health checks: their types, tables, Raft commands and queries. The catalog
// and health HTTP endpoints read the same tables. Package health runs the checks.
package catalog

import (
	"lictor/internal/quota"
	"lictor/internal/state"
)

//msgp:shim Duration as:int64 using:int64/Duration
//go:generate go tool msgp -o catalog_gen.go -tests=false -io=false

// The bexpr:"-" tags in this file hide the fields that Consul does not allow in filter expressions.

// A Node is a host that runs services, in both the API and the state store.
type Node struct {
	ID              string
	Node            string
	Address         string
	Datacenter      string
	TaggedAddresses map[string]string `msg:"TaggedAddresses,allownil"`
	Meta            map[string]string `msg:"Meta,allownil"`
	PeerName        string            `json:",omitempty"`
	Locality        *Locality         `json:",omitempty" bexpr:"-"`
	CreateIndex     uint64            `bexpr:"-"`
	ModifyIndex     uint64            `bexpr:"-"`
}

// An Instance is one service on one node, in both the API and the state store. Queries return nil Tags as an empty list.
type Instance struct {
	Kind              string `json:",omitempty"`
	ID                string
	Service           string
	Tags              []string `msg:"Tags,allownil"`
	Address           string
	TaggedAddresses   map[string]ServiceAddress `json:",omitempty" msg:"TaggedAddresses,allownil"`
	Meta              map[string]string         `msg:"Meta,allownil"`
	Port              int                       `json:",omitempty"`
	Ports             []NamedPort               `json:",omitempty" msg:"Ports,omitempty"`
	SocketPath        string                    `json:",omitempty"`
	Weights           *Weights
	EnableTagOverride bool
	Proxy             Proxy
	Connect           Connect
	PeerName          string
	Locality          *Locality `json:",omitempty" bexpr:"-"`
	Node              string    `json:"-" bexpr:"-"` // name of the node that runs the instance
	CreateIndex       uint64    `bexpr:"-"`
	ModifyIndex       uint64    `bexpr:"-"`
}

// LeaderTaskMeta is the metadata key that marks a service which the leader registers on its own node. Its value names the leader
// task.
const LeaderTaskMeta = "lictor-duty"

// MaxMetaPairs limits the metadata of a service.
const MaxMetaPairs = 64

// BuiltinProxyMeta is the metadata key that marks a proxy which "lictor connect proxy" runs. The other constants are its values.
const (
	BuiltinProxyMeta  = "lictor-builtin-proxy"
	BuiltinSidecar    = "sidecar"    // set by the agent while a proxy watches the registration
	BuiltinStandalone = "standalone" // set by a proxy that registers itself, and takes its settings from flags
)

// The service mesh values of Instance.Kind. Any other kind is a plain service.
const (
	ConnectProxy       = "connect-proxy"
	MeshGatewayKind    = "mesh-gateway"
	TerminatingGateway = "terminating-gateway"
	IngressGateway     = "ingress-gateway"
	APIGateway         = "api-gateway"
)

// The statuses of a check, from best to worst. Maintenance describes a node or service in maintenance mode.
const (
	Passing     = "passing"
	Warning     = "warning"
	Critical    = "critical"
	Maintenance = "maintenance"
)

// A Check is the health of a node or of one instance on it, in both the API and the state store.
type Check struct {
	Node        string
	CheckID     string
	Name        string
	Status      string
	Notes       string
	Output      string
	ServiceID   string
	ServiceName string
	ServiceTags []string `msg:"ServiceTags,allownil"`
	Type        string
	Interval    string
	Timeout     string
	ExposedPort int
	Definition  CheckTarget `bexpr:"-"`
	PeerName    string      `json:",omitempty"`
	CreateIndex uint64      `bexpr:"-"`
	ModifyIndex uint64      `bexpr:"-"`
}

// A CheckTarget is the part of a check's definition that the catalog stores, so that external monitors can check nodes without an
// agent.
type CheckTarget struct {
	HTTP                           string   `json:",omitempty"`
	TLSServerName                  string   `json:",omitempty"`
	TLSSkipVerify                  bool     `json:",omitempty"`
	Header                         Lists    `json:",omitempty" msg:"Header,allownil"`
	Method                         string   `json:",omitempty"`
	Body                           string   `json:",omitempty"`
	DisableRedirects               bool     `json:",omitempty"`
	TCP                            string   `json:",omitempty"`
	TCPUseTLS                      bool     `json:",omitempty"`
	UDP                            string   `json:",omitempty"`
	H2PING                         string   `json:",omitempty"`
	H2PingUseTLS                   bool     `json:",omitempty"`
	OSService                      string   `json:",omitempty"`
	Interval                       Duration `json:",omitzero"`
	Timeout                        Duration `json:",omitzero"`
	DeregisterCriticalServiceAfter Duration `json:",omitzero"`
	ScriptArgs                     []string `json:",omitempty" msg:"ScriptArgs,allownil"`
	DockerContainerID              string   `json:",omitempty"`
	Shell                          string   `json:",omitempty"`
	GRPC                           string   `json:",omitempty"`
	GRPCUseTLS                     bool     `json:",omitempty"`
	AliasNode                      string   `json:",omitempty"`
	AliasService                   string   `json:",omitempty"`
	TTL                            Duration `json:",omitzero"`
	SessionName                    string   `json:",omitempty" msg:"SessionName,omitempty"`
	SuccessBeforePassing           int      `json:",omitempty" msg:"SuccessBeforePassing,omitempty"`
	FailuresBeforeWarning          int      `json:",omitempty" msg:"FailuresBeforeWarning,omitempty"`
	FailuresBeforeCritical         int      `json:",omitempty" msg:"FailuresBeforeCritical,omitempty"`
}

// The catalog tables. Node names, service names and IDs are case-insensitive.
var (
	nodes = state.NewTable("nodes", (*Node).key,
		state.Index[Node]{Name: "uuid", Keys: state.One(func(n *Node) string { return optionalKey(n.ID) })},
		state.Index[Node]{Name: "address", Keys: state.One(func(n *Node) string { return optionalKey(n.Address) })},
	).Track("id")
	instances = state.NewTable("services", (*Instance).key,
		state.Index[Instance]{Name: "service", Keys: state.One(func(i *Instance) string { return state.FoldKey(i.Service) })},
		state.Index[Instance]{Name: "kind", Keys: state.One(func(i *Instance) string { return optionalKey(i.Kind) })},
		state.Index[Instance]{Name: "connect", Keys: state.One(func(i *Instance) string { return optionalKey(i.Destination()) })},
		state.Index[Instance]{Name: "address", Keys: state.One(func(i *Instance) string { return optionalKey(i.Address) })},
		state.Index[Instance]{Name: "names", Keys: (*Instance).nameAndTags, Distinct: true},
		state.Index[Instance]{Name: "roles", Keys: (*Instance).roles, Distinct: true},
	).Track("service", "connect", "names")
	checks = state.NewTable("checks", (*Check).key,
		state.Index[Check]{Name: "status", Keys: state.One(func(c *Check) string { return optionalKey(c.Status) })},
		state.Index[Check]{Name: "service", Keys: state.One(func(c *Check) string { return optionalKey(c.ServiceName) })},
		state.Index[Check]{Name: "owner", Keys: state.One(func(c *Check) string { return state.FoldKey(c.Node, c.ServiceID) })},
		state.Index[Check]{Name: "session", Keys: state.One((*Check).sessionKey)},
	).Track("id", "status", "service", "owner")
)

// Tables lists the package's tables.
func Tables() []state.AnyTable {
	return []state.AnyTable{nodes, instances, checks, virtualIPs, freeVirtualIPs, peerEntries, maintenanceRequests, quota.Instances.Accounts}
}

// optionalKey returns the index key for a name, or "" for an empty name, which leaves the row out of the index.
func optionalKey(name string) string {
	if name == "" {
		return ""
	}
	return state.FoldKey(name)
}
