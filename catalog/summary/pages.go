package summary

import (
	"lictor/catalog"
	"lictor/internal/rpc"
)

//msgp:ignore ServicePage
//go:generate go tool msgp -o pages_gen.go -tests=false -io=false

// The paged queries. They remove what the token may not read before they search, count and page. Consul servers lack them;
// an agent then gets the same results from PageNodes and DetailsOf.
var (
	NodePageQuery = rpc.Query[PageRequest, NodePage]{Name: "Summary.NodePage", Feature: "the paged list of nodes"}
	DetailsQuery  = rpc.Query[DetailsRequest, Details]{Name: "Summary.Details", Feature: "the paged lists of a service"}
)

// The limits of a PageRequest.
const (
	DefaultLimit    = 50
	MaxLimit        = 500
	maxSearchLength = 512
)

// A PageRequest searches and sorts a list, and selects a range of the result.
type PageRequest struct {
	Search string // words that must all occur in a row, ignoring case
	Status string // comma-separated statuses, of which a row must have one
	Sort   string // a sort key of the list, with a leading minus for descending order; ties keep the list's default order
	Offset int
	Limit  int // 0 means DefaultLimit
}

// PageCounts describes the whole list that a page is a part of.
type PageCounts struct {
	Total    int            // rows before search and status
	Matches  int            // rows after search and status, on all pages
	Statuses map[string]int `msg:"Statuses,allownil"` // rows after search, by status
}

// A NodePage is one page of the local nodes.
type NodePage struct {
	PageCounts
	Nodes    []ListedNode `msg:"Nodes,allownil"`
	Filtered bool         `json:"-"`
}

// FilteredByACLs reports whether ACLs removed a node or a failing check, on any page.
func (p NodePage) FilteredByACLs() bool { return p.Filtered }

// A ListedNode is a row of a NodePage.
type ListedNode struct {
	Node   *catalog.Node
	Checks []*catalog.Check `msg:"Checks,allownil"` // the critical and warning checks of the node and its instances
}

// A ServicePage is one page of the service summaries.
type ServicePage struct {
	PageCounts
	AllKinds      int            // services before the selection by kind, which Total follows
	InstanceCount int            // of the services that Total counts
	Health        map[string]int // those instances by status
	Services      []*ListedService
}

// A DetailsRequest selects a service, and a page of one of its lists.
type DetailsRequest struct {
	Service string
	List    string // "instances", "proxies", "tags", "upstreams", or "" for none
	Page    PageRequest
}

// Details has the totals of a service, and one page of the requested list.
type Details struct {
	Kind         string
	ProxyFor     string         // the destination, if the service is a sidecar proxy
	Sidecar      string         // the service name of its sidecar proxies
	Health       map[string]int `msg:"Health,allownil"` // all instances by status, which includes the checks of their sidecars
	ProxyCount   int            // sidecar proxies and terminating gateways in front of the service
	SidecarCount int            // sidecar proxies among the instances and proxies
	SyncedNodes  []string       `msg:"SyncedNodes,allownil"` // the first 500 of its nodes that a Kubernetes sync registered

	List string // the requested list, which the remaining fields describe
	PageCounts
	Entries   []*catalog.Entry   `msg:"Entries,allownil"`   // instances with their sidecars' checks, or proxies
	Tags      []TagCount         `msg:"Tags,allownil"`      // tags, then metadata
	Upstreams []catalog.Upstream `msg:"Upstreams,allownil"` // the distinct upstreams that the sidecar proxies are registered with
	Filtered  bool               `json:"-"`
}

// FilteredByACLs reports whether ACLs removed an instance or a proxy, on any page.
func (d Details) FilteredByACLs() bool { return d.Filtered }

// A TagCount counts the instances that have a tag or a metadata pair.
type TagCount struct {
	Value     string // the tag, or KEY=VALUE
	Meta      bool
	Instances int
}
