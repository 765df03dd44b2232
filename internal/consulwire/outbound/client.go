// Package outbound translates Lictor's methods, queries and streams into RPCs to Consul servers, with the wire types of package consulwire.
package outbound

import (
	"context"
	"fmt"

	"lictor/internal/acl"
	wire "lictor/internal/consulwire"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

// A Conn sends RPCs to one Consul server. The arguments and the reply are encoded, and the server's error is a ServerError.
type Conn interface {
	Call(ctx context.Context, method string, args []byte) (reply []byte, err error)
}

// A Client translates Lictor's methods and queries into RPCs to one Consul server. It is the counterpart of Adapter, and has no
// state. The server authorizes and forwards each request. A request that Consul cannot express fails with rpc.NotImplemented.
type Client struct {
	Conn       Conn
	Subscriber Subscriber // nil disables streaming
	Server     Server
	Defaults   Defaults
	// FeatureOf returns the Feature that a method or query declares, for the error if it has no translation. It may be nil.
	FeatureOf func(name string) string
}

// A Server describes a Consul server by its gossip tags.
type Server struct {
	Datacenter string
	Version    string // such as "1.21.4"
}

// Defaults are the settings that a Consul server expects its callers to apply themselves.
type Defaults struct {
	ACL            acl.Defaults
	DenyIntentions bool // deny connections that match no intention
}

// Call runs a Lictor method. The arguments and the reply are encoded as by rpc.Append.
func (c *Client) Call(ctx context.Context, h rpc.Header, method string, args []byte) ([]byte, error) {
	call := c.newCall(h, state.ReadOptions{})
	translate, ok := methodTranslations[method]
	switch {
	case !ok:
		return nil, c.Unsupported(method)
	case h.Note != "":
		return nil, c.needsLictor("a change note")
	}
	call.direct = h.Direct
	reply, _, err := translate(ctx, call, args)
	if err != nil {
		return nil, err
	}
	return rpc.Append(nil, reply)
}

// A call is one Lictor method or query on its way to a Consul server. It may take several RPCs.
type call struct {
	*Client
	wire.QueryRequest      // the common arguments of those RPCs
	direct            bool // see rpc.Header
}

func (c *Client) newCall(h rpc.Header, opts state.ReadOptions) *call {
	r := wire.Request{Datacenter: h.Datacenter, Token: h.Token}
	if r.Datacenter == "" { // Consul stores it in the nodes that a request registers
		r.Datacenter = c.Server.Datacenter
	}
	return (&call{Client: c, QueryRequest: wire.QueryRequest{Request: r}}).withOptions(opts)
}

// withOptions returns a copy of the call that does not block, and reads in this consistency mode.
func (c *call) withOptions(opts state.ReadOptions) *call {
	copied := *c
	copied.QueryRequest = wire.QueryRequest{Request: c.Request, AllowStale: opts.Consistency == state.Stale,
		RequireConsistent: opts.Consistency == state.Consistent}
	return &copied
}

// filtered returns the common arguments of a read with a filter expression.
func (c *call) filtered(expression string) wire.QueryRequest {
	r := c.QueryRequest
	r.Filter = expression
	return r
}

// invoke makes one RPC and decodes its reply.
func invoke[R any](ctx context.Context, c *call, method string, args any) (reply R, err error) {
	body, err := wire.Encode(args)
	if err != nil {
		return reply, fmt.Errorf("encode arguments of %s: %w", method, err)
	}
	if body, err = c.Conn.Call(ctx, method, body); err != nil {
		return reply, c.TranslateError(err, wire.Methods[method].Write)
	}
	if err := wire.DecodeReply(body, &reply); err != nil {
		return reply, undecodable(method, err)
	}
	return reply, nil
}

// send makes one RPC and ignores its reply.
func (c *call) send(ctx context.Context, method string, args any) error {
	_, err := invoke[any](ctx, c, method, args)
	return err
}

// A translation runs a method or query, given its encoded arguments. It returns a pointer to the result.
type translation func(ctx context.Context, c *call, args []byte) (result any, meta wire.QueryMeta, err error)

// A namedTranslation is an element of a table of translations.
type namedTranslation struct {
	name      string
	translate translation
}

// The translations, by Lictor's names.
var (
	methodTranslations = byName(kvWrites, catalogWrites, aclWrites, resolveCalls, meshWrites, caCalls, preparedQueryCalls, operatorCalls, replicaCalls,
		federationCalls)
	queryTranslations = byName(kvReads, catalogReads, summaryReads, aclReads, meshReads, intentionReads, caReads, preparedQueryReads, federationReads)
)

func byName(groups ...[]namedTranslation) map[string]translation {
	all := map[string]translation{}
	for _, group := range groups {
		for _, t := range group {
			all[t.name] = t.translate
		}
	}
	return all
}

func forMethod[A, R any](m rpc.Method[A, R], run func(context.Context, *call, *A) (R, error)) namedTranslation {
	return namedTranslation{m.Name, typed(func(ctx context.Context, c *call, args *A) (R, wire.QueryMeta, error) {
		reply, err := run(ctx, c, args)
		return reply, wire.QueryMeta{}, err
	})}
}

func forQuery[A comparable, R any](q rpc.Query[A, R], run func(context.Context, *call, *A) (R, wire.QueryMeta, error)) namedTranslation {
	return namedTranslation{q.Name, typed(run)}
}

func typed[A, R any](run func(context.Context, *call, *A) (R, wire.QueryMeta, error)) translation {
	return func(ctx context.Context, c *call, body []byte) (any, wire.QueryMeta, error) {
		args := new(A)
		if len(body) > 0 { // pings have no arguments
			if err := rpc.Decode(body, args); err != nil {
				return nil, wire.QueryMeta{}, err
			}
		}
		result, meta, err := run(ctx, c, args)
		return &result, meta, err
	}
}
