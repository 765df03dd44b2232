package consulwire

import (
	"cmp"
	"context"
	"strconv"

	"lictor/catalog"
	"lictor/catalog/coordinate"
	"lictor/gossip"
	"lictor/internal/rpc"
	"lictor/raftstore"
)

var operatorMethods = map[string]Method{
	"Internal.KeyringOperation":          readMethod(keyringOperation), // no Raft write
	"Operator.AutopilotGetConfiguration": readMethod(autopilotGetConfiguration),
	"Operator.AutopilotSetConfiguration": writeMethod(autopilotSetConfiguration),
	"Operator.AutopilotState":            readMethod(autopilotState),
	"Operator.RaftGetConfiguration":      readMethod(raftGetConfiguration),
	"Operator.RaftRemovePeerByAddress":   writeMethod(raftRemovePeerByAddress),
	"Operator.RaftRemovePeerByID":        writeMethod(raftRemovePeerByID),
	"Operator.ServerHealth":              readMethod(autopilotHealth),
	"Operator.Usage":                     readMethod(operatorUsage),
}

type RaftServer struct {
	ID, Node, Address, ProtocolVersion string
	Leader, Voter                      bool
	LastIndex                          uint64
}

type RaftConfigurationReply struct {
	Servers []RaftServer
	Index   uint64
}

func raftGetConfiguration(ctx context.Context, a *Adapter, args *QueryRequest) (RaftConfigurationReply, error) {
	h := args.header()
	h.Direct = args.AllowStale
	c, err := raftstore.ConfigurationMethod.Call(ctx, a.Caller, h, &struct{}{})
	reply := RaftConfigurationReply{Index: c.Index}
	for _, s := range c.Servers {
		reply.Servers = append(reply.Servers, RaftServer{ID: s.ID, Node: cmp.Or(s.Name, "(unknown)"), Address: s.Address,
			ProtocolVersion: strconv.Itoa(raftstore.ProtocolVersion), Leader: s.Leader, Voter: s.Voter, LastIndex: s.LastIndex})
	}
	return reply, err
}

type RaftPeerRequest struct {
	Request
	ID, Address string
}

func raftRemovePeerByAddress(ctx context.Context, a *Adapter, args *RaftPeerRequest) (struct{}, error) {
	return raftstore.RemovePeerMethod.Call(ctx, a.Caller, args.header(), &raftstore.Peer{Address: args.Address})
}

func raftRemovePeerByID(ctx context.Context, a *Adapter, args *RaftPeerRequest) (struct{}, error) {
	return raftstore.RemovePeerMethod.Call(ctx, a.Caller, args.header(), &raftstore.Peer{ID: args.ID})
}

type UsageRequest struct {
	QueryRequest
	Global bool
}

type UsageReply struct {
	Usage map[string]catalog.Usage
	QueryMeta
}

// operatorUsage omits unreachable datacenters from a global report.
func operatorUsage(ctx context.Context, a *Adapter, args *UsageRequest) (UsageReply, error) {
	first := cmp.Or(args.Datacenter, a.Datacenter)
	usage, meta, err := query(ctx, a, &args.QueryRequest, catalog.UsageQuery, catalog.Count{})
	reply := UsageReply{map[string]catalog.Usage{first: usage}, meta}
	if err != nil || !args.Global {
		return reply, err
	}
	names, err := coordinate.NamesMethod.Call(ctx, a.Caller, rpc.Header{Token: args.Token}, &struct{}{})
	args.MinQueryIndex = 0
	for _, args.Datacenter = range names {
		if args.Datacenter == first {
			continue
		}
		if usage, _, err := query(ctx, a, &args.QueryRequest, catalog.UsageQuery, catalog.Count{}); err == nil {
			reply.Usage[args.Datacenter] = usage
		}
	}
	return reply, cmp.Or(err, ctx.Err())
}

type KeyringRequest struct {
	Request
	gossip.KeyringRequest
	Forwarded bool // another datacenter runs the operation, and this one covers only its LAN pool
}

type KeyringPool struct {
	gossip.KeyringResponse
	Error string
}

type KeyringReply struct{ Responses []KeyringPool }

// keyringOperation reports failures to a client as one RPC error, which has the text that it would build from per-pool errors.
func keyringOperation(ctx context.Context, a *Adapter, args *KeyringRequest) (KeyringReply, error) {
	if args.Forwarded {
		return forwardedKeyringOperation(ctx, a, args)
	}
	h := args.header()
	h.Datacenter = cmp.Or(h.Datacenter, a.Datacenter)
	pools, err := gossip.BroadcastKeyring(ctx, a.Caller, h, &args.KeyringRequest)
	return newKeyringReply(pools), err
}

// forwardedKeyringOperation reports the failures of members in its pool, so that the caller keeps the other datacenters' results.
func forwardedKeyringOperation(ctx context.Context, a *Adapter, args *KeyringRequest) (KeyringReply, error) {
	args.LocalOnly = true
	pools, err := gossip.KeyringMethod.Call(ctx, a.Caller, rpc.Header{Token: args.Token}, &args.KeyringRequest)
	if err != nil && rpc.CodeOf(err) == rpc.Internal {
		return KeyringReply{[]KeyringPool{{gossip.KeyringResponse{Datacenter: a.Datacenter}, err.Error()}}}, nil
	}
	return newKeyringReply(pools), err
}

func newKeyringReply(pools []gossip.KeyringResponse) KeyringReply {
	return KeyringReply{ConvertRows(pools, func(pool gossip.KeyringResponse) KeyringPool { return KeyringPool{KeyringResponse: pool} })}
}
