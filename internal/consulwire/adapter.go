// Package consulwire defines the arguments and replies of Consul's RPC methods on port 8300, and serves those methods to Consul agents
// with Adapter. Like httpapi, it only translates: the server that owns the data authorizes, validates and forwards each request.
//
// The field names of the request and reply types are Consul's wire format. Package outbound uses the same types to call Consul servers.
package consulwire

import (
	"context"
	"log/slog"
	"maps"

	"lictor/internal/foundation/consulversion"
	"lictor/internal/foundation/ratelimit"
	"lictor/internal/foundation/tlsconfig"
	"lictor/internal/rpc"
	"lictor/internal/view"
)

// An Adapter translates Consul's RPC methods into Lictor's methods and queries.
type Adapter struct {
	Caller     rpc.Caller
	Views      *view.Views
	Datacenter string
	ACL        ACLSettings
	TLS        *tlsconfig.Store
	Primary    Primary
	// GatewayFederation reports whether WAN federation through mesh gateways is in effect. Nil means never.
	GatewayFederation func() bool
	// ClientVersion returns the version of the Consul client agent that calls from an IP address, or the zero Version.
	ClientVersion func(source string) consulversion.Version
	Log           *slog.Logger
	Warnings      *ratelimit.Throttle

	MaxValueSize int64 // limits.kv_max_value_size; 0 is unlimited
	MaxTxnSize   int64 // limits.txn_max_req_len; 0 is unlimited
}

// A Method is one of Consul's RPC methods.
type Method struct {
	Write  bool // counts against the write rate limit
	Exempt bool // resolves a token, so even a large reply never waits in the fair queue
	// Serve takes the MessagePack arguments and returns the reply, ready for Encode.
	Serve func(ctx context.Context, a *Adapter, args []byte) (any, error)
}

// Methods holds every supported method by Consul's name for it.
var Methods = mergeMethods(
	aclMethods,
	caMethods,
	operatorMethods,
	statusMethods,
	catalogMethods,
	coordinateMethods,
	healthMethods,
	eventMethods,
	summaryMethods,
	topologyMethods,
	federationMethods,
	replicationMethods,
	kvMethods,
	configEntryMethods,
	intentionMethods,
	discoveryChainMethods,
	preparedQueryMethods,
	sessionMethods,
	txnMethods,
)

func mergeMethods(groups ...map[string]Method) map[string]Method {
	all := map[string]Method{}
	for _, group := range groups {
		maps.Copy(all, group)
	}
	return all
}

func readMethod[A, R any](serve func(context.Context, *Adapter, *A) (R, error)) Method {
	return Method{Serve: func(ctx context.Context, a *Adapter, body []byte) (any, error) {
		args := new(A)
		if err := Decode(body, args); err != nil {
			return nil, rpc.Errorf(rpc.Invalid, "failed to decode RPC arguments: %v", err)
		}
		return serve(ctx, a, args)
	}}
}

func exempt(m Method) Method {
	m.Exempt = true
	return m
}

func writeMethod[A, R any](serve func(context.Context, *Adapter, *A) (R, error)) Method {
	m := readMethod(serve)
	m.Write = true
	return m
}
