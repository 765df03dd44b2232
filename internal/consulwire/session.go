package consulwire

import (
	"cmp"
	"context"
	"time"

	"lictor/internal/rpc"
	"lictor/internal/session"
)

var sessionMethods = map[string]Method{
	"Session.Apply":        writeMethod(sessionApply),
	"Session.Renew":        writeMethod(sessionRenew),
	"Session.Get":          readMethod(sessionGet),
	"Session.List":         readMethod(sessionList),
	"Session.NodeSessions": readMethod(sessionsOnNode),
}

type sessionRow struct {
	ID            string
	Name          string
	Node          string
	NodeChecks    []string
	ServiceChecks []session.ServiceCheck
	Checks        []string
	LockDelay     time.Duration
	Behavior      string
	TTL           string
	CreateIndex   uint64
	ModifyIndex   uint64
}

func toSessionRow(s *session.Session) sessionRow {
	row := sessionRow{ID: s.ID, Name: s.Name, Node: s.Node, ServiceChecks: s.ServiceChecks, Checks: s.Checks,
		LockDelay: s.LockDelay, Behavior: s.Behavior, TTL: s.TTL, CreateIndex: s.CreateIndex, ModifyIndex: s.ModifyIndex}
	if !s.NullNodeChecks {
		row.NodeChecks = append([]string{}, s.NodeChecks...)
	}
	return row
}

type sessionApplyRequest struct {
	request
	Op      string
	Session sessionRow
}

// sessionApply adds no defaults: the client has applied them, so no checks or a zero lock delay are the user's choice.
func sessionApply(ctx context.Context, a *Adapter, args *sessionApplyRequest) (string, error) {
	s := &args.Session
	switch args.Op {
	case "create":
		return session.CreateMethod.Call(ctx, a.Caller, args.header(), &session.Create{Session: session.Session{
			Name: s.Name, Node: s.Node, NodeChecks: s.NodeChecks, NullNodeChecks: s.NodeChecks == nil, ServiceChecks: s.ServiceChecks,
			Checks: s.Checks, LockDelay: s.LockDelay, Behavior: s.Behavior, TTL: s.TTL,
		}})
	case "destroy":
		_, err := session.DestroyMethod.Call(ctx, a.Caller, args.header(), &session.Destroy{IDs: []string{s.ID}})
		return "", err
	}
	return "", rpc.Errorf(rpc.Invalid, "unknown session operation %q", args.Op)
}

type sessionRequest struct {
	queryRequest
	SessionID string
	Session   string // the older name of SessionID
}

func (r *sessionRequest) id() string { return cmp.Or(r.SessionID, r.Session) }

type sessionsReply struct {
	Sessions []sessionRow
	queryMeta
}

// sessionRenew returns an empty list for an unknown session, which the client turns into a 404.
func sessionRenew(ctx context.Context, a *Adapter, args *sessionRequest) (sessionsReply, error) {
	renewed, err := session.RenewMethod.Call(ctx, a.Caller, args.header(), &session.Renew{ID: args.id()})
	switch {
	case err == nil:
		return sessionsReply{[]sessionRow{toSessionRow(renewed)}, queryMeta{Index: renewed.ModifyIndex}}, nil
	case rpc.CodeOf(err) == rpc.NotFound:
		return sessionsReply{queryMeta: queryMeta{Index: 1}}, nil
	}
	return sessionsReply{}, err
}

func sessionGet(ctx context.Context, a *Adapter, args *sessionRequest) (sessionsReply, error) {
	found, meta, err := query(ctx, a, &args.queryRequest, session.InfoQuery, session.Info{ID: args.id()})
	return sessionsReply{convertRows(found.Rows, toSessionRow), meta}, err
}

func sessionList(ctx context.Context, a *Adapter, args *queryRequest) (sessionsReply, error) {
	found, meta, err := query(ctx, a, args, session.ListQuery, session.List{})
	return sessionsReply{convertRows(found.Rows, toSessionRow), meta}, err
}

func sessionsOnNode(ctx context.Context, a *Adapter, args *catalogNodeRequest) (sessionsReply, error) {
	found, meta, err := catalogQuery(ctx, a, &args.catalogRequest, session.NodeQuery, session.OnNode{Node: args.Node})
	return sessionsReply{convertRows(found.Rows, toSessionRow), meta}, err
}
