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

var errNoServers = errors.New("no known servers")

// staleAfter is how old an answer has to be to count as stale.
const staleAfter = 5 * time.Second

// A task is the finding of a reply to one question.
type task struct {
	*Server
	ctx         context.Context // for catalog lookups
	recursorCtx context.Context
	settings    *Settings
	owner       string // the question's name, as records are to bear it
	qtype       uint16
	name        name
	subnet      *dns.EDNS0_SUBNET // of the question; nil if it has none
	maxSize     int               // of the response, in bytes
	place       Place
	chain       []string // names whose aliases led to owner, in lower case
	reply       *reply
}

// resolve finds everything that could be said to the question.
func (s *Server) resolve(ctx context.Context, settings *Settings, q *query, token string) *reply {
	t := &task{Server: s, ctx: ctx, recursorCtx: ctx, settings: settings, owner: q.name, qtype: q.qtype, reply: &reply{}, subnet: q.subnet, maxSize: q.limit()}
	t.name = parse(q.name, s.domains)
	t.place = Place{Token: token, AllowStale: settings.AllowStale, MaxStale: settings.MaxStale}
	if t.name.form != outside {
		var cancel context.CancelFunc
		t.ctx, cancel = t.lookupContext(ctx)
		defer cancel()
		t.reply.rights = s.rights(t.ctx, token) // resolved first, so that the permissions are never newer than the records
	}
	t.run()
	return t.reply
}

// lookupContext limits how long the query waits for the servers. Cached results are returned even after it has expired.
func (t *task) lookupContext(ctx context.Context) (context.Context, context.CancelFunc) {
	switch {
	case t.HasServers != nil && !t.HasServers():
		return context.WithTimeoutCause(ctx, 0, errNoServers)
	case t.name.form == reverseForm && len(t.settings.Recursors) > 0:
		return context.WithTimeout(ctx, reverseTimeout)
	}
	return ctx, func() {}
}

// run fills the reply.
func (t *task) run() {
	if t.name.datacenter != "" && t.name.datacenter != t.Datacenter {
		t.place.Datacenter = t.name.datacenter
	}
	switch {
	case t.name.form == outside:
		t.reply.foreign = true
		t.reply.rcode = dns.RcodeRefused
	case t.qtype == dns.TypeAXFR || t.qtype == dns.TypeIXFR:
		t.reply.rcode = dns.RcodeNotImplemented
	case t.name.form == reverseForm:
		t.reverse()
	case t.qtype == dns.TypeSOA:
		t.zone()
	case t.qtype == dns.TypeNS:
		t.servers()
	default:
		t.lookup()
	}
}

// lookup answers by what kind of thing the name is.
func (t *task) lookup() {
	n := &t.name
	t.place.Peer = n.peer
	if n.peer != "" && n.form != virtualForm && (n.datacenter != "" || n.form == queryForm) {
		t.missing()
		return
	}
	switch n.form {
	case nodeForm:
		t.node()
	case serviceForm:
		t.service(ServiceQuestion{Name: n.target, Tag: n.tag})
	case connectForm:
		t.service(ServiceQuestion{Name: n.target, Connect: true})
	case ingressForm:
		t.service(ServiceQuestion{Name: n.target, Ingress: true})
	case virtualForm:
		t.virtual()
	case addressForm:
		t.address(n.addr)
	case queryForm:
		t.query()
	default:
		t.missing()
	}
}

// missing answers that there is no such name.
func (t *task) missing() {
	t.reply.rcode = dns.RcodeNameError
	t.reply.ns = []dns.RR{t.soa()}
}

// failed answers for a lookup that failed. What is out of bounds, or of a datacenter that is not known, does not exist for the asker; what is
// out of reach may.
func (t *task) failed(err error) {
	switch code := rpc.CodeOf(err); {
	case code == rpc.PermissionDenied, code == rpc.NotFound, errors.Is(err, rpc.ErrNoDatacenter):
		t.missing()
	default:
		t.Log.Warn("failed to resolve DNS query", "name", t.owner, "error", cmp.Or(context.Cause(t.ctx), err))
		t.reply.rcode = dns.RcodeServerFailure
	}
	t.reply.volatile = true
}

// look notes how long an answer holds and passes on what it says.
func look[T any](t *task, found Found[T], err error) (T, bool) {
	if err != nil {
		t.failed(err)
		return found.Value, false
	}
	if found.Live == nil {
		t.reply.volatile = true
	} else {
		t.reply.live = append(t.reply.live, found.Live)
	}
	if found.LastContact > staleAfter {
		t.Metrics.StaleQuery.Inc()
	}
	return found.Value, true
}

// datacenter is where the answer is from.
func (t *task) datacenter() string {
	if t.name.datacenter != "" {
		return t.name.datacenter
	}
	return t.Datacenter
}

// address answers for an address that is written in the name.
func (t *task) address(addr netip.Addr) {
	rr := addressRecord(t.owner, addr, t.settings.nodeTTL())
	if fits(t.qtype, addr) && t.qtype != dns.TypeTXT {
		t.reply.units = []unit{{answer: []dns.RR{rr}}}
	} else {
		t.reply.extra = []dns.RR{rr}
	}
}

// reverse answers with the name of who has an address: the node, or else the first service, as programs look for one name.
func (t *task) reverse() {
	found, err := t.Lookup.Address(t.ctx, &t.place, t.name.addr)
	owner, ok := look(t, found, err)
	if !ok {
		t.reply.foreign = len(t.settings.Recursors) > 0
		return
	}
	dc := escape(t.Datacenter) + "." + t.name.domain
	for _, n := range owner.Nodes {
		t.pointer(escape(n) + ".node." + dc)
		return
	}
	for _, s := range owner.Services {
		if t.pointer(escape(strings.ToLower(s)) + ".service." + dc); len(t.reply.units) > 0 {
			return
		}
	}
	if len(t.settings.Recursors) > 0 { // perhaps somebody else knows
		t.reply.foreign = true
		t.reply.rcode = dns.RcodeRefused
		return
	}
	t.missing()
}

func (t *task) pointer(target string) {
	if _, ok := dns.IsDomainName(target); !ok {
		return
	}
	rr := &dns.PTR{Hdr: header(t.owner, dns.TypePTR, 0), Ptr: target}
	t.reply.units = append(t.reply.units, unit{answer: []dns.RR{rr}})
}
