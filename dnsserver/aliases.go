package dnsserver

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/miekg/dns"
)

const (
	// maxChase limits how many aliases one response follows.
	maxChase = 4

	// The addresses of SRV targets are optional, so they get limited time and space.
	targetTimeout      = time.Second // for resolving all targets of one response
	targetLookups      = 8           // concurrent lookups per response
	maxTargetAddresses = 5           // per target
)

// addAlias responds with a CNAME record for an address that is a host name, followed by the records of that name.
func (t *resolution) addAlias(target string, ttl uint32) {
	t.reply.groups, t.reply.cnames = []recordGroup{{answer: []dns.RR{cname(t.owner, target, ttl)}}}, 1
	if t.qtype != dns.TypeA && t.qtype != dns.TypeAAAA && t.qtype != dns.TypeANY {
		return
	}
	t.aliased = true
	r := t.chase(target, t.qtype)
	t.reply.dependOn(r)
	t.reply.shed = r.shed
	t.reply.groups = append(t.reply.groups, r.groups...)
	t.reply.cnames += r.cnames
	// Keep the order of the target's records, but do not inherit its exemption from record limits.
	t.reply.keepOrder = r.keepOrder || r.verbatim
}

// chase resolves a host name in the catalog or through the recursors. It does not modify t.
func (t *resolution) chase(target string, qtype uint16) *reply {
	next := *t
	next.owner, next.qtype, next.reply = target, qtype, &reply{}
	next.chain = append(slices.Clip(t.chain), strings.ToLower(t.owner))
	next.name = parse(target, t.domains)
	next.scope.Datacenter, next.scope.Peer = "", ""
	switch {
	case len(next.chain) > maxChase, slices.Contains(next.chain, strings.ToLower(target)):
	case next.name.kind != kindOutside:
		next.run()
	case len(t.settings.Recursors) > 0:
		next.resolveExternal()
	}
	return next.reply
}

// resolveExternal fills the reply from the recursors.
func (t *resolution) resolveExternal() {
	t.reply.noCache = true
	m := t.recurseInFull(t.recursorCtx, t.settings, new(dns.Msg).SetQuestion(t.owner, t.qtype))
	if m == nil {
		return
	}
	for _, rr := range m.Answer {
		index := len(t.reply.groups)
		if rrtype := rr.Header().Rrtype; rrtype == dns.TypeCNAME || rrtype == dns.TypeDNAME {
			index = t.reply.cnames
			t.reply.cnames++
		}
		t.reply.groups = slices.Insert(t.reply.groups, index, recordGroup{answer: []dns.RR{rr}})
	}
}

// addTargetAddresses adds the addresses of SRV targets that are host names to the additional section.
func (l *instanceList) addTargetAddresses() {
	if l.qtype != dns.TypeSRV || len(l.hosts) == 0 {
		return
	}
	perTarget := maxTargetAddresses
	if l.maxSize <= minSize {
		perTarget = 1 // leave room for the other instances
	}
	hosts := slices.Compact(slices.Sorted(slices.Values(l.hosts)))
	extra := make(map[string][]dns.RR, len(hosts))
	for i, r := range l.resolveTargets(hosts) {
		l.reply.dependOn(r)
		groups, _ := r.selectGroups(&query{qtype: dns.TypeA, tcp: true}, l.settings)
		extra[hosts[i]] = records(groups[:min(len(groups), r.cnames+perTarget)])
		setTTL(extra[hosts[i]], l.ttl)
	}
	for i, g := range l.groups {
		l.groups[i].extra = slices.Concat(extra[g.answer[0].(*dns.SRV).Target], g.extra)
	}
}

// resolveTargets returns one reply per host. Those not resolved within targetTimeout are empty.
func (t *resolution) resolveTargets(hosts []string) []*reply {
	limited := *t
	var cancelLookups, cancelRecursors context.CancelFunc
	limited.ctx, cancelLookups = context.WithTimeout(t.ctx, targetTimeout)
	defer cancelLookups()
	limited.recursorCtx, cancelRecursors = context.WithTimeout(t.recursorCtx, targetTimeout)
	defer cancelRecursors()

	replies := make([]*reply, len(hosts))
	slots := make(chan struct{}, targetLookups)
	var lookups sync.WaitGroup
	for i, host := range hosts {
		slots <- struct{}{}
		lookups.Go(func() {
			defer func() { <-slots }()
			replies[i] = limited.resolveTarget(host)
		})
	}
	lookups.Wait()
	return replies
}

// resolveTarget returns the A records of a host, or the AAAA records of a catalog name that has no A record.
func (t *resolution) resolveTarget(host string) *reply {
	v4 := t.chase(host, dns.TypeA)
	if len(v4.groups) > v4.cnames || v4.rcode != dns.RcodeSuccess || parse(host, t.domains).kind == kindOutside {
		return v4
	}
	v6 := t.chase(host, dns.TypeAAAA)
	v6.dependOn(v4)
	return v6
}

// dependOn makes r cacheable only as long as other is.
func (r *reply) dependOn(other *reply) {
	r.sources = append(r.sources, other.sources...)
	r.noCache = r.noCache || other.noCache
	r.scoped = r.scoped || other.scoped
}

func records(groups []recordGroup) []dns.RR {
	var out []dns.RR
	for _, g := range groups {
		out = append(out, g.answer...)
	}
	return out
}

func setTTL(rrs []dns.RR, ttl uint32) {
	for _, rr := range rrs {
		rr.Header().Ttl = ttl
	}
}
