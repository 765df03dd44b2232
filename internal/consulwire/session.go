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

type SessionRow struct {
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

func ToSessionRow(s *session.Session) SessionRow {
	row := SessionRow{ID: s.ID, Name: s.Name, Node: s.Node, ServiceChecks: s.ServiceChecks, Checks: s.Checks,
		LockDelay: s.LockDelay, Behavior: s.Behavior, TTL: s.TTL, CreateIndex: s.CreateIndex, ModifyIndex: s.ModifyIndex}
	if !s.NullNodeChecks {
		row.NodeChecks = append([]string{}, s.NodeChecks...)
	}
	return row
}

type SessionApplyRequest struct {
	Request
	Op      string
	Session SessionRow
}

// sessionApply adds no defaults: the client has applied them, so no checks or a zero lock delay are the user's choice.
func sessionApply(ctx context.Context, a *Adapter, args *SessionApplyRequest) (string, error) {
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

type SessionRequest struct {
	QueryRequest
	SessionID string
	Session   string // the older name of SessionID
}

func (r *SessionRequest) id() string { return cmp.Or(r.SessionID, r.Session) }

type SessionsReply struct {
	Sessions []SessionRow
	QueryMeta
}

// sessionRenew returns an empty list for an unknown session, which the client turns into a 404.
func sessionRenew(ctx context.Context, a *Adapter, args *SessionRequest) (SessionsReply, error) {
	renewed, err := session.RenewMethod.Call(ctx, a.Caller, args.header(), &session.Renew{ID: args.id()})
	switch {
	case err == nil:
		return SessionsReply{[]SessionRow{ToSessionRow(renewed)}, QueryMeta{Index: renewed.ModifyIndex}}, nil
	case rpc.CodeOf(err) == rpc.NotFound:
		return SessionsReply{QueryMeta: QueryMeta{Index: 1}}, nil
	}
	return SessionsReply{}, err
}

func sessionGet(ctx context.Context, a *Adapter, args *SessionRequest) (SessionsReply, error) {
	found, meta, err := query(ctx, a, &args.QueryRequest, session.InfoQuery, session.Info{ID: args.id()})
	rows, canceled := convertInTurn(ctx, args.Token, found.Rows, ToSessionRow)
	return SessionsReply{rows, meta}, cmp.Or(err, canceled)
}

func sessionList(ctx context.Context, a *Adapter, args *QueryRequest) (SessionsReply, error) {
	found, meta, err := query(ctx, a, args, session.ListQuery, session.List{})
	rows, canceled := convertInTurn(ctx, args.Token, found.Rows, ToSessionRow)
	return SessionsReply{rows, meta}, cmp.Or(err, canceled)
}

func sessionsOnNode(ctx context.Context, a *Adapter, args *CatalogNodeRequest) (SessionsReply, error) {
	found, meta, err := catalogQuery(ctx, a, &args.CatalogRequest, session.NodeQuery, session.OnNode{Node: args.Node})
	rows, canceled := convertInTurn(ctx, args.Token, found.Rows, ToSessionRow)
	return SessionsReply{rows, meta}, cmp.Or(err, canceled)
}
