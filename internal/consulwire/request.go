package consulwire

import (
	"context"
	"time"

	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/internal/view"
)

// request holds the arguments that all methods share.
type request struct {
	Datacenter string
	Token      string
}

func (r *request) header() rpc.Header { return rpc.Header{Token: r.Token, Datacenter: r.Datacenter} }

// TokenOf returns the token in the encoded arguments of any method, or "".
func TokenOf(args []byte) string {
	var r request
	if Decode(args, &r) != nil {
		return ""
	}
	return r.Token
}

// queryRequest holds the arguments that all reads share.
type queryRequest struct {
	request
	MinQueryIndex     uint64
	MaxQueryTime      time.Duration
	AllowStale        bool
	RequireConsistent bool
	Filter            string
}

func (r *queryRequest) options() *view.Options {
	o := &view.Options{Header: r.header(), MinIndex: r.MinQueryIndex, Wait: r.MaxQueryTime}
	switch {
	case r.RequireConsistent:
		o.Consistency = state.Consistent
	case r.AllowStale:
		o.Consistency = state.Stale
	}
	return o
}

// queryMeta is embedded in the reply of every read.
type queryMeta struct {
	Index                 uint64
	KnownLeader           bool
	LastContact           time.Duration
	ResultsFilteredByACLs bool

	volatile bool // not sent; see view.Response
}

// query runs a possibly blocking query. The result is shared and must not be modified.
func query[A comparable, R any](ctx context.Context, a *Adapter, r *queryRequest, q rpc.Query[A, R], args A) (result R, meta queryMeta, err error) {
	read, err := view.Read(ctx, a.Views, q, r.options(), args)
	if err != nil {
		return result, meta, err
	}
	return read.Value(), queryMeta{
		Index:       ContinueIndex(a.Views, r.Datacenter, max(read.Index(), 1), r.MinQueryIndex),
		KnownLeader: read.KnownLeader,
		LastContact: read.LastContact,
		// Anonymous callers must not learn that hidden results exist.
		ResultsFilteredByACLs: read.Filtered() && r.Token != "",
	}, nil
}
