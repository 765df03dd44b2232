package dnsserver

import (
	"cmp"
	"context"
	"errors"
	"net/netip"
	"strings"
	"time"

	"github.com/miekg/dns"

	"lictor/internal/rpc"
)

// reverseTimeout limits the catalog lookup of a reverse query that recursors could answer. Resolvers give up after 5 s.
const reverseTimeout = 2 * time.Second

var (
	errNoServers = errors.New("no known servers")
	errNoSlot    = errors.New("too many DNS queries are waiting for a server")
)

// staleAfter is the LastContact above which a query counts in dns.stale_queries.
const staleAfter = 5 * time.Second

// A resolution holds the state of resolving one query.
type resolution struct {
	*Server
	ctx         context.Context // for catalog lookups
	recursorCtx context.Context
	settings    *Settings
	owner       string // the query name, used as the records' owner name
	qtype       uint16
	name        name
	subnet      *dns.EDNS0_SUBNET // nil if the query has no EDNS client subnet
	maxSize     int               // of the response, in bytes
	scope       Scope
	chain       []string // names whose aliases led to owner, in lower case
	aliased     bool     // the records follow a CNAME record, so their weights do not apply
	reply       *reply
}

// resolve builds the reply to a query.
func (s *Server) resolve(ctx context.Context, settings *Settings, q *query, token string) *reply {
	t := &resolution{Server: s, ctx: ctx, recursorCtx: ctx, settings: settings, owner: q.name, qtype: q.qtype, reply: &reply{}, subnet: q.subnet, maxSize: q.limit()}
	t.name = parse(q.name, s.domains)
	t.scope = Scope{Token: token, AllowStale: settings.AllowStale, MaxStale: settings.MaxStale, Tenant: q.tenant}
	if t.name.kind != kindOutside {
		var cancel context.CancelFunc
		t.ctx, cancel = t.lookupContext(ctx)
		defer cancel()
		slots, resolve := s.udpLookups, s.Resolve
		if q.tenant {
			slots, resolve = s.tenantLookups, nil // ExchangeAs has resolved the token
		} else if q.tcp {
			slots = s.tcpLookups
		}
		select {
		case slots <- struct{}{}:
			defer func() { <-slots }()
		default:
			t.ctx = withoutSlot(t.ctx)
		}
		t.reply.authorizer = authorizerOf(t.ctx, resolve, token) // resolved first, so that the permissions are never newer than the records
	}
	t.run()
	return t.reply
}

// lookupContext limits how long the query waits for the servers. Cached results are returned even after it has expired.
func (t *resolution) lookupContext(ctx context.Context) (context.Context, context.CancelFunc) {
	switch {
	case t.HasServers != nil && !t.HasServers():
		return context.WithTimeoutCause(ctx, 0, errNoServers)
	case t.name.kind == kindReverse && len(t.settings.Recursors) > 0:
		return context.WithTimeout(ctx, reverseTimeout)
	}
	return ctx, func() {}
}

// withoutSlot returns a canceled context, with which a lookup returns only what the agent already has.
func withoutSlot(ctx context.Context) context.Context {
	ctx, cancel := context.WithCancelCause(ctx)
	cancel(errNoSlot)
	return ctx
}

// run fills the reply.
func (t *resolution) run() {
	if t.name.datacenter != "" && t.name.datacenter != t.Datacenter {
		t.scope.Datacenter = t.name.datacenter
	}
	switch {
	case t.name.kind == kindOutside:
		t.reply.external = true
		t.reply.rcode = dns.RcodeRefused
	case t.qtype == dns.TypeAXFR || t.qtype == dns.TypeIXFR:
		t.reply.rcode = dns.RcodeNotImplemented
	case t.name.kind == kindReverse:
		t.resolveReverse()
	case t.qtype == dns.TypeSOA:
		t.resolveSOA()
	case t.qtype == dns.TypeNS:
		t.resolveNS()
	default:
		t.resolveName()
	}
}

// resolveName dispatches on the kind of the query name.
func (t *resolution) resolveName() {
	n := &t.name
	t.scope.Peer = n.peer
	if n.peer != "" && n.kind != kindVirtual && (n.datacenter != "" || n.kind == kindQuery) {
		t.nameError()
		return
	}
	switch n.kind {
	case kindNode:
		t.resolveNode()
	case kindService:
		t.resolveService(ServiceRequest{Name: n.target, Tag: n.tag})
	case kindConnect:
		t.resolveService(ServiceRequest{Name: n.target, Connect: true})
	case kindIngress:
		t.resolveService(ServiceRequest{Name: n.target, Ingress: true})
	case kindVirtual:
		t.resolveVirtual()
	case kindAddress:
		t.resolveAddress(n.addr)
	case kindQuery:
		t.resolveQuery()
	default:
		t.nameError()
	}
}

// nameError makes the reply NXDOMAIN, or an empty NOERROR for a fixed parent of valid names.
func (t *resolution) nameError() {
	if !t.isParent() {
		t.reply.rcode = dns.RcodeNameError
	}
	t.reply.ns = []dns.RR{t.soa()}
}

// fail makes the reply NXDOMAIN if permission was denied or the object or datacenter is unknown. Other errors give SERVFAIL,
// because the name may exist.
func (t *resolution) fail(err error) {
	switch code := rpc.CodeOf(err); {
	case code == rpc.PermissionDenied, code == rpc.NotFound, errors.Is(err, rpc.ErrNoDatacenter):
		t.nameError()
	case code == rpc.Limited && t.scope.Tenant:
		t.reply.rcode, t.reply.shed = dns.RcodeRefused, true
	default:
		t.warn(string(code), "failed to resolve DNS query", "name", t.owner, "error", cmp.Or(context.Cause(t.ctx), err))
		t.reply.rcode = dns.RcodeServerFailure
		t.reply.shed = errors.Is(context.Cause(t.ctx), errNoSlot)
	}
	t.reply.noCache = true
}

// useResult records a lookup's freshness in the reply and returns its value. On error it fails the reply and reports false.
func useResult[T any](t *resolution, result Result[T], err error) (T, bool) {
	if err != nil {
		t.fail(err)
		return result.Value, false
	}
	if result.Freshness == nil {
		t.reply.noCache = true
	} else {
		t.reply.sources = append(t.reply.sources, result.Freshness)
	}
	if result.LastContact > staleAfter {
		t.Metrics.StaleQuery.Inc()
	}
	return result.Value, true
}

// datacenter returns the datacenter that the result comes from.
func (t *resolution) datacenter() string {
	if t.name.datacenter != "" {
		return t.name.datacenter
	}
	return t.Datacenter
}

// resolveAddress answers with the address that is encoded in the query name.
func (t *resolution) resolveAddress(addr netip.Addr) {
	rr := addressRecord(t.owner, addr, t.settings.nodeTTL())
	if matchesType(t.qtype, addr) && t.qtype != dns.TypeTXT {
		t.reply.groups = []recordGroup{{answer: []dns.RR{rr}}}
	} else {
		t.reply.extra = []dns.RR{rr}
	}
}

// resolveReverse answers with the first node that has the address, or else the first service. It returns one PTR record, because
// most clients expect one name.
func (t *resolution) resolveReverse() {
	result, err := t.Lookup.Address(t.ctx, &t.scope, t.name.addr)
	owner, ok := useResult(t, result, err)
	if !ok {
		t.reply.external = len(t.settings.Recursors) > 0
		return
	}
	dc := escape(t.Datacenter) + "." + t.name.domain
	for _, n := range owner.Nodes {
		t.addPTR(escape(n) + ".node." + dc)
		return
	}
	for _, s := range owner.Services {
		if t.addPTR(escape(strings.ToLower(s)) + ".service." + dc); len(t.reply.groups) > 0 {
			return
		}
	}
	if len(t.settings.Recursors) > 0 { // forward the query
		t.reply.external = true
		t.reply.rcode = dns.RcodeRefused
		return
	}
	t.nameError()
}

func (t *resolution) addPTR(target string) {
	if _, ok := dns.IsDomainName(target); !ok {
		return
	}
	rr := &dns.PTR{Hdr: header(t.owner, dns.TypePTR, 0), Ptr: target}
	t.reply.groups = append(t.reply.groups, recordGroup{answer: []dns.RR{rr}})
}
