package summary

import (
	"lictor/catalog"
	"lictor/internal/acl"
	"lictor/internal/rpc"
)

//go:generate go tool msgp -o queries_gen.go -tests=false -io=false

// These queries omit the nodes, services and checks that the token may not read, and apply filter expressions to the rest.
// The gateway queries also require service:read on the gateway.
var (
	NodesQuery           = rpc.Query[NodesRequest, acl.Listing[*Node]]{Name: "Summary.Nodes"}
	ServicesQuery        = rpc.Query[ServicesRequest, Listing[*ListedService]]{Name: "Summary.Services"}
	ServiceDumpQuery     = rpc.Query[DumpRequest, Dump]{Name: "Summary.ServiceDump"}
	GatewayServicesQuery = rpc.Query[GatewayRequest, Listing[*Summary]]{Name: "Summary.GatewayServices",
		Feature: "the summary of a gateway's services"}
	GatewayDumpQuery = rpc.Query[GatewayRequest, acl.Listing[*GatewayTarget]]{Name: "Summary.GatewayDump"}
)

// These queries require operator:read. The overview counts only the rows that the token may read; as in Consul, the mesh
// gateways of a federation are not filtered.
var (
	OverviewQuery     = rpc.Query[OverviewRequest, Overview]{Name: "Summary.Overview"}
	MeshGatewaysQuery = rpc.Query[struct{}, []*catalog.Entry]{Name: "Summary.MeshGateways"}
)

// A NodesRequest selects one node by name, or all nodes if Node is empty.
type NodesRequest struct {
	Node   string
	Filter string // applied to each Node
	Peer   string `msg:"Peer,omitempty"` // only nodes imported from this peer
}

// A Node is a catalog node with its services and checks.
type Node struct {
	ID              string
	Node            string
	PeerName        string `json:",omitempty"`
	Address         string
	TaggedAddresses map[string]string   `msg:"TaggedAddresses,allownil"`
	Meta            map[string]string   `msg:"Meta,allownil"`
	Services        []*catalog.Instance `msg:"Services,allownil"`
	Checks          []*catalog.Check    `msg:"Checks,allownil"`
}

// A ServicesRequest selects the instances to summarize.
type ServicesRequest struct {
	Filter string // applied to each catalog.Entry
	Peer   string // only instances imported from this peer

	InstanceHealth bool `msg:"InstanceHealth,omitempty"` // set Summary.InstanceHealth
	OmitNodes      bool `msg:"OmitNodes,omitempty"`      // leave Summary.Nodes nil, and follow only the content
}

// A Summary aggregates the instances of a service. Check counts include node checks and the checks of sidecar proxies.
type Summary struct {
	Kind             string `json:",omitempty"`
	Name             string
	PeerName         string   `json:",omitempty" msg:"PeerName,omitempty"`
	Datacenter       string   // empty if there are no instances
	Tags             []string `msg:"Tags,allownil"`
	Nodes            []string `msg:"Nodes,allownil"` // sorted, each node once
	ExternalSources  []string `msg:"ExternalSources,allownil"`
	InstanceCount    int
	ChecksPassing    int
	ChecksWarning    int
	ChecksCritical   int
	GatewayConfig    GatewayConfig
	TransparentProxy bool // the service has sidecar proxies, all registered in transparent mode
	ConnectNative    bool

	// InstanceHealth is set only on request.
	InstanceHealth *InstanceHealth `json:",omitempty" msg:"InstanceHealth,omitempty"`
}

// InstanceHealth counts instances by the worst check of the instance, its node and its sidecar proxies. Maintenance takes
// precedence, because checks are expected to fail during it. That of a sidecar hides only the sidecar's checks.
type InstanceHealth struct {
	Passing, Warning, Critical, Maintenance, Unchecked int

	SidecarDrained    int    `json:",omitempty"` // the part of Maintenance in which only a sidecar is drained
	MaintenanceReason string `json:",omitempty"` // of one instance in maintenance
}

// GatewayConfig describes a gateway, or a service behind an ingress gateway.
type GatewayConfig struct {
	AssociatedServiceCount int      `json:",omitempty"`
	Addresses              []string `json:",omitempty" msg:"Addresses,allownil"`
}

// A ListedService is a Summary that also says how the service is connected to the mesh.
type ListedService struct {
	Summary
	ConnectedWithProxy   bool
	ConnectedWithGateway bool
}

// A DumpRequest selects instances across all services.
type DumpRequest struct {
	ServicesRequest
	Kind       string
	UseKind    bool // Kind applies; the empty kind selects plain services
	NoGateways bool // omit Dump.Gateways
}

// A Dump holds instances in order of node, and the services of all gateways.
type Dump struct {
	Entries  []*catalog.Entry          `msg:"Entries,allownil"`
	Gateways []*catalog.GatewayService `msg:"Gateways,allownil"`
	Filtered bool
}

// FilteredByACLs reports whether ACLs removed any rows.
func (d Dump) FilteredByACLs() bool { return d.Filtered }

// A GatewayRequest names an ingress or terminating gateway.
type GatewayRequest struct {
	Gateway        string
	InstanceHealth bool `msg:"InstanceHealth,omitempty"` // set Summary.InstanceHealth
}

// A GatewayTarget is a service behind a gateway, with its instances if it has any.
type GatewayTarget struct {
	Link    *catalog.GatewayService
	Entries []*catalog.Entry `msg:"Entries,allownil"`
}

// An OverviewRequest selects how much an Overview distinguishes.
type OverviewRequest struct {
	Totals bool // one count of all instances, and no checks; Consul servers ignore it
}

// An Overview counts nodes, instances by service name and checks by check name.
type Overview struct {
	Nodes    []HealthCount `msg:"Nodes,allownil"`
	Services []HealthCount `msg:"Services,allownil"`
	Checks   []HealthCount `msg:"Checks,allownil"`
}

// A HealthCount counts objects by the status of their worst check.
type HealthCount struct {
	Name                              string `json:",omitempty"`
	Total, Passing, Warning, Critical int
}
