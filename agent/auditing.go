package agent

import (
	"context"
	"fmt"
	"path/filepath"
	"strconv"
	"time"

	"lictor/agent/audit"
	"lictor/agent/config"
	"lictor/agent/tokenresolver"
	"lictor/dnsserver"
	"lictor/httpapi"
	"lictor/internal/acl"
	aclstore "lictor/internal/acl/store"
	"lictor/internal/enrollment"
	"lictor/internal/foundation/abandon"
	"lictor/internal/foundation/logging"
	"lictor/internal/rpc"
)

// auditTrail writes HTTP requests, gRPC calls, DNS queries and local operations to the audit log.
type auditTrail struct {
	*env
	acls  *tokenresolver.Resolver // nil until openResolver
	sinks *audit.Log
}

// openAudit opens the audit log.
func (t *auditTrail) openAudit() error {
	l := audit.New(audit.Config{Datacenter: t.Cfg.Node.Datacenter, Node: t.Cfg.Node.Name, Log: t.Log.With("module", "agent.audit"),
		Problems: t.Problems, Written: t.countAudit("audit.written"), Lost: t.countAudit("audit.lost")})
	if err := l.Reload(t.ctx, auditSinks(t.Cfg)); err != nil {
		return err
	}
	t.sinks = l
	t.onStop(l.Stop)
	if dir := t.Cfg.DataDir(); dir != "" {
		if err := l.ImportPending(dir); err != nil {
			return fmt.Errorf("import audit events of offline commands: %w", err)
		}
	}
	return nil
}

// reloadSinks applies the audit settings of c, unless a sink cannot be opened in time.
func (t *auditTrail) reloadSinks(ctx context.Context, c *config.Config) error {
	ctx, cancel := context.WithTimeoutCause(ctx, abandon.FileTimeout, abandon.ErrTimeout)
	defer cancel()
	return t.sinks.Reload(ctx, auditSinks(c))
}

// countAudit returns a function that counts audit records. The metric starts at zero, so that alerts see its first increase.
func (t *auditTrail) countAudit(name string) func() {
	return t.Metrics.Counter(name).Inc
}

// auditSinks returns the configured audit sinks.
func auditSinks(c *config.Config) []audit.Sink {
	var all []audit.Sink
	if !c.Paid.Audit.Enabled {
		return nil
	}
	for _, name := range c.Paid.Audit.Names() {
		s := c.Paid.Audit.Sink[name]
		all = append(all, audit.Sink{Name: name, Type: s.Type, Facility: s.Facility, File: logging.FileConfig{Path: filepath.Clean(s.Path),
			Mode: s.Permissions(), MaxBytes: int64(s.RotateBytes), MaxAge: s.RotateDuration, MaxFiles: s.RotateMaxFiles}})
	}
	return all
}

// httpAuditor returns the auditor for HTTP requests, or nil if audit logging is disabled.
func (t *auditTrail) httpAuditor(c *config.Config) httpapi.Auditor {
	if !c.Paid.Audit.Enabled {
		return nil
	}
	return func(o *httpapi.Operation) func(httpapi.Outcome) {
		op := t.sinks.Begin(audit.HTTP, t.auditAuth(o.Authorizer, o.AuthorizerErr), audit.Request{Operation: o.Method, Endpoint: o.Path, Query: o.Query, Datacenter: o.Datacenter,
			RemoteAddr: o.RemoteAddr, UserAgent: o.UserAgent, Host: o.Host})
		if op == nil {
			return nil
		}
		return func(r httpapi.Outcome) { op.End(audit.Response{Status: strconv.Itoa(r.Status), Error: r.Error}) }
	}
}

// dnsAuditor returns the auditor for DNS queries, or nil if audit logging is disabled.
func (t *auditTrail) dnsAuditor(c *config.Config) func(*dnsserver.AuditEvent) {
	if !c.Paid.Audit.Enabled || !t.Cfg.ACL.Enabled {
		return nil
	}
	return func(q *dnsserver.AuditEvent) {
		ctx, cancel := context.WithTimeout(t.ctx, time.Second)
		defer cancel()
		who, err := t.acls.Resolve(ctx, q.Token)
		t.sinks.Record(audit.DNS, t.auditAuth(who, err), audit.Request{Operation: q.Type, Endpoint: q.Name, RemoteAddr: q.From}, audit.Response{Status: q.Rcode})
	}
}

// auditCall records the start of a gRPC call, and returns the function that records its outcome.
func (t *auditTrail) auditCall(ctx context.Context, token string, r audit.Request) func(audit.Response) {
	if !t.current.Load().Paid.Audit.Enabled {
		return func(audit.Response) {}
	}
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	return t.sinks.Begin(audit.GRPC, t.auditAuth(t.acls.ResolveLocal(ctx, token)), r).End
}

// auditAuth returns a token's identity for an audit record.
func (t *auditTrail) auditAuth(who acl.Authorizer, err error) *audit.Auth {
	switch {
	case !t.Cfg.ACL.Enabled:
		return nil
	case err != nil:
		return &audit.Auth{Error: err.Error()}
	}
	about := acl.Describe(who)
	w := &audit.Auth{Accessor: who.Accessor(), Description: about.Description, CreateTime: about.CreateTime.Time()}
	if w.Accessor == "" {
		w.Accessor = aclstore.AnonymousID
	}
	return w
}

// auditBootstrapReset records the use of an ACL bootstrap reset file.
func (t *auditTrail) auditBootstrapReset(path string) {
	if t.sinks != nil {
		t.sinks.Record(audit.Local, &audit.Auth{Description: "user of the host"}, audit.Request{Operation: "acl bootstrap reset", Endpoint: path}, audit.Response{Status: "used"})
	}
}

// auditEnrollment records a host's request to join or to renew its certificate.
func (t *auditTrail) auditEnrollment(a enrollment.Attempt) {
	if t.sinks == nil {
		return
	}
	outcome := audit.Response{Status: "issued"}
	if a.Err != nil {
		outcome = audit.Response{Status: "refused", Error: string(rpc.CodeOf(a.Err))}
	}
	request := audit.Request{Operation: "enroll", Endpoint: a.Node, RemoteAddr: a.Source}
	t.sinks.Record(audit.Enrollment, &audit.Auth{Accessor: a.Accessor, Description: a.Credential}, request, outcome)
}
