package server

import (
	"lictor/agent/router"
	"lictor/internal/acl"
	"lictor/internal/rpc"
	"lictor/internal/top"
	"lictor/internal/view"
	"lictor/kv/replication"
)

// A request is what the steps of the chain know of a method call, query, stream or snapshot transfer.
type request struct {
	rpc.Header
	kind   kind
	traits *rpc.Traits
	peer   *rpc.Peer    // nil for a caller in this process
	call   *rpc.Request // the RPC of another Lictor agent

	types   rpc.Types
	args    any    // nil until arguments has decoded those of another agent
	encoded []byte // nil until encodedArguments has encoded those of this process

	endpoint *rpc.Endpoint[acl.Authorizer] // of a method
	reply    any                           // a pointer, for a method that this process calls
	query    *view.Request                 // of a query from another agent
	demand   view.Demand                   // of a query

	az          acl.Authorizer // set by Server.authorizer
	description top.Request    // set by describe if lictor top counts a request from another agent
}

// A kind is the way in which a request is served.
type kind uint8

const (
	kindMethod kind = iota
	kindQuery       // a fetch or a subscription; never forwarded within a datacenter
	kindStream      // any other stream
	kindTransfer
	kindConsul // in Consul's protocol; the adapter turns it into methods and queries of this process
)

// The traits of the RPCs that are not methods.
var (
	fetchTraits    = rpc.Traits{Name: router.FetchMethod, ReadOnly: true, Idempotent: true}
	followTraits   = rpc.Traits{Name: router.FollowMethod, ReadOnly: true}
	leaderTraits   = rpc.Traits{Name: router.LeaderMethod, ReadOnly: true, AnyServer: true, Barrier: rpc.Public, Class: rpc.ClassCluster}
	followKVTraits = rpc.Traits{Name: replication.FollowMethod, ReadOnly: true, AnyServer: true, Barrier: rpc.OwnBarrier, Class: rpc.ClassReplication}
	saveTraits     = rpc.Traits{Name: router.SaveMethod, ReadOnly: true, AnyServer: true, Barrier: rpc.OwnBarrier, Class: rpc.ClassOperator}
	restoreTraits  = rpc.Traits{Name: router.RestoreMethod, BeforeRestore: true, Class: rpc.ClassOperator}
	// A name that the caller has made up must not become a label value.
	unknownTraits = rpc.Traits{Name: top.Unknown, ReadOnly: true}
)

// arguments returns the decoded arguments.
func (r *request) arguments() (_ any, err error) {
	if r.args == nil && r.types.Args != nil {
		r.args, err = r.types.DecodeArgs(r.encoded)
	}
	return r.args, err
}

// encodedArguments returns the arguments of a method for forwarding.
func (r *request) encodedArguments() (_ []byte, err error) {
	if r.encoded == nil && r.peer == nil {
		r.encoded, err = rpc.Append(nil, r.args)
	}
	return r.encoded, err
}

// betweenServers reports whether a request from a peer is the servers' own traffic, or was forwarded by the server of this
// datacenter that received it first.
func (r *request) betweenServers() bool {
	return r.peer.Server && r.kind != kindQuery && (r.Direct || r.traits.ServersOnly)
}

// watchesLeader reports whether the request is the stream that every agent keeps open.
func (r *request) watchesLeader() bool {
	return r.kind == kindStream && r.traits.Class == rpc.ClassCluster
}

// reportsToLeader reports whether the request is an agent's periodic report, whose absence the leader would take for an outage.
func (r *request) reportsToLeader() bool {
	return r.traits.Class == rpc.ClassCluster && !r.traits.AnyServer
}
