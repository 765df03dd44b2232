package troubleshoot

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"lictor/catalog"
	"lictor/internal/apiclient"
	"lictor/internal/mesh/topology"
)

const (
	// maxMeshReads limits each of the discovery chains, their targets and the imported services that one diagnosis reads.
	maxMeshReads = 100
	// maxMeshLines limits the problems, and also the working upstreams, that are printed for services of this cluster.
	maxMeshLines = 20
	// meshTimeout limits the time for those services, because each read from an unreachable datacenter may be slow.
	meshTimeout = time.Minute
)

// A meshCall is an upstream, as one or more sidecars call it.
type meshCall struct {
	chainKey
	peer, mode     string
	query, builtin bool
	guessed        bool // a transparent proxy may call it, but nothing says that it does
	peersOnly      bool // only its targets in peers matter
}

type chainKey struct{ service, datacenter, protocol string }

type meshChain struct {
	err     error
	Default bool
	Targets map[string]chainTarget
	Nodes   map[string]struct {
		Resolver *struct {
			Target   string
			Failover struct{ Targets []string }
		}
	}
}

type chainTarget struct {
	Service, ServiceSubset, Datacenter, Peer string
	MeshGateway                              apiclient.MeshGateway
	Subset                                   struct {
		Filter      string
		OnlyPassing bool
	}
}

// A meshSearch follows the upstreams of a service. It reports no finding: a service with a failing upstream has exit code 0, and
// scripts rely on that.
type meshSearch struct {
	*diagnosis
	caller, home string     // the service and its datacenter
	only         peerTarget // the upstream that the flags select, if any

	chains     map[chainKey]*meshChain
	targets    map[peerTarget]peerUse
	verdicts   map[chainTarget]targetVerdict
	gateways   map[string]gatewayList     // by datacenter
	names      map[string]map[string]bool // registered services by datacenter
	intentions callerIntentions

	problems, working []string // about services of this cluster
	imports           []string // working services of peers
	truncated         bool
}

// mesh explains why calls from a service to its upstreams fail.
func (d *diagnosis) mesh(ctx context.Context, name, home string, only peerTarget) {
	s := meshSearch{diagnosis: d, caller: name, home: home, only: only, chains: map[chainKey]*meshChain{}, targets: map[peerTarget]peerUse{},
		verdicts: map[chainTarget]targetVerdict{}, gateways: map[string]gatewayList{}, names: map[string]map[string]bool{},
		intentions: callerIntentions{client: d.client, caller: name}}
	sidecars, err := s.sidecars(ctx)
	if err != nil {
		d.note("failed to read the sidecars of %s, so their upstreams were not checked: %s", name, err)
		return
	}
	calls := s.calls(ctx, sidecars)
	for _, c := range calls {
		s.addPeerTargets(ctx, c)
	}
	if s.truncated {
		d.note("only %d upstreams of %s were checked for services of peers", maxMeshReads, name)
	}
	limited, cancel := context.WithTimeout(ctx, meshTimeout)
	defer cancel()
	for _, c := range calls {
		if c.peer == "" && !c.peersOnly {
			s.follow(limited, c)
		}
	}
	printSome(d.note, s.problems, "%d more problems are not shown. Select an upstream with -upstream=NAME")
	s.explainPeers(ctx)
	if s.truncated {
		d.note("not all upstreams of %s were followed. Those that look faulty came first; select another with -upstream=NAME", name)
	}
	for _, line := range s.imports {
		d.ok("%s", line)
	}
	printSome(d.ok, s.working, "%d more lines about working upstreams are not shown")
	if len(s.working)+len(s.imports) > 0 {
		d.ok("this is the servers' view. If a call still fails, ask the caller's Envoy with lictor troubleshoot proxy, or read the built-in proxy's log")
	}
}

func printSome(show func(string, ...any), lines []string, more string) {
	for _, line := range lines[:min(len(lines), maxMeshLines)] {
		show("%s", line)
	}
	if len(lines) > maxMeshLines {
		show(more, len(lines)-maxMeshLines)
	}
}

func addLine(lines *[]string, format string, args ...any) {
	if line := fmt.Sprintf(format, args...); !slices.Contains(*lines, line) {
		*lines = append(*lines, line)
	}
}

// sidecars returns the caller's sidecars, and reports those that are down.
func (s *meshSearch) sidecars(ctx context.Context) ([]apiclient.ServiceEntry, error) {
	all, hidden, err := s.client.ConnectHealth(ctx, s.caller, url.Values{"merge-central-config": {""}})
	if err != nil {
		return nil, err
	}
	if hidden {
		s.note("the token hides sidecars of %s, so their upstreams were not checked. It needs service:read on them and node:read on their nodes", s.caller)
	}
	var down []string
	for _, i := range all {
		if cause := s.sidecarCause(i, s.home); cause != "" {
			down = append(down, fmt.Sprintf("calls from and to an instance of %s fail: %s", s.caller, cause))
		}
	}
	printSome(s.note, down, "%d more sidecars are down")
	return all, nil
}

// calls lists the distinct upstreams of the sidecars, with those that look faulty first.
func (s *meshSearch) calls(ctx context.Context, sidecars []apiclient.ServiceEntry) []meshCall {
	distinct := map[meshCall]bool{}
	var transparent *meshCall
	for _, sidecar := range sidecars {
		p, builtin := sidecar.Service.Proxy, sidecar.Service.Meta[catalog.BuiltinProxyMeta] != ""
		if p.Mode == "transparent" && !builtin {
			transparent = &meshCall{mode: p.MeshGateway.Mode}
		}
		for _, u := range p.Upstreams {
			protocol, _ := u.Config.Protocol.(string)
			c := meshCall{chainKey: chainKey{u.DestinationName, u.Datacenter, protocol}, peer: u.DestinationPeer, builtin: builtin,
				mode: cmp.Or(u.MeshGateway.Mode, p.MeshGateway.Mode), query: u.DestinationType == "prepared_query", peersOnly: u.CentrallyConfigured}
			selected := s.only.service == "" || (!c.peersOnly && c.service == s.only.service && (s.only.peer == "" || strings.EqualFold(c.peer, s.only.peer)))
			if selected && c.service != "*" {
				distinct[c] = true
			}
		}
	}
	if s.only.service != "" {
		return s.selectedCalls(ctx, slices.Collect(maps.Keys(distinct)), transparent)
	}
	var looks map[string]appearance
	if transparent != nil || len(distinct) > maxMeshLines {
		looks = s.survey(ctx, distinct, transparent)
	}
	ranks := map[meshCall]string{}
	for c := range distinct {
		look := looks[c.service]
		if c.peer != "" || cmp.Or(c.datacenter, s.home) != s.home {
			look = looksUnknown
		}
		ranks[c] = fmt.Sprint(c.peersOnly, look, c.guessed, c) // false sorts before true
	}
	calls := slices.SortedFunc(maps.Keys(distinct), func(a, b meshCall) int { return cmp.Compare(ranks[a], ranks[b]) })
	// Gateways and transparent proxies call the service itself without an upstream.
	return slices.Insert(calls, 0, meshCall{chainKey: chainKey{service: s.caller}, peersOnly: true})
}

// selectedCalls returns the calls for -upstream. A transparent proxy needs no registered upstream.
func (s *meshSearch) selectedCalls(ctx context.Context, registered []meshCall, transparent *meshCall) []meshCall {
	switch {
	case len(registered) > 0:
		return registered
	case transparent == nil:
		name := fmt.Sprintf("%q", s.only.service)
		if s.only.peer != "" {
			name += fmt.Sprintf(" of peer %q", s.only.peer)
		}
		s.note("no sidecar of %s has the upstream %s. Add it to proxy.upstreams in the registration", s.caller, name)
		return nil
	case s.only.peer == "": // the proxy learns of a name only if intentions allow it, wherever its routes lead
		if v, _ := s.intentions.decide(ctx, s.only.service, s.home); v.denial != "" { // follow reports an error
			s.note("the transparent proxy of %s has no route to %q: %s", s.caller, s.only.service, v.denial)
			return nil
		}
	}
	transparent.service, transparent.peer = s.only.service, s.only.peer
	return []meshCall{*transparent}
}

// An appearance is what the topology suggests about an upstream.
type appearance int

const (
	looksFaulty appearance = iota // also if the topology lacks it
	looksUnknown
	looksHealthy
)

// survey adds the upstreams of a transparent proxy to calls, and rates the local upstreams. It needs one request.
func (s *meshSearch) survey(ctx context.Context, calls map[meshCall]bool, transparent *meshCall) map[string]appearance {
	var found struct {
		FilteredByACLs bool
		Upstreams      []struct {
			Name               string
			ChecksCritical     int
			ConnectedWithProxy bool
			Intention          topology.Decision
		}
	}
	err := s.client.Get(ctx, "/v1/internal/ui/service-topology/"+s.caller, url.Values{"kind": {""}}, &found)
	looks := map[string]appearance{}
	explicit := map[string]bool{}
	for c := range calls {
		explicit[c.service] = explicit[c.service] || (!c.peersOnly && c.peer == "")
	}
	for _, u := range found.Upstreams {
		guessed := transparent != nil && !explicit[u.Name] && !u.Intention.HasExact
		switch {
		case !u.Intention.Allowed || u.ChecksCritical > 0:
		case u.ConnectedWithProxy || guessed:
			looks[u.Name] = looksHealthy
		default:
			looks[u.Name] = looksUnknown
		}
		if transparent != nil && !explicit[u.Name] && (u.Intention.Allowed || u.Intention.HasPermissions) {
			calls[meshCall{chainKey: chainKey{service: u.Name}, mode: transparent.mode, guessed: guessed}] = true
		}
	}
	switch {
	case transparent == nil:
	case err != nil:
		s.note("failed to list the upstreams of the transparent proxy of %s: %s", s.caller, err)
	case found.FilteredByACLs:
		s.note("the token hides services that %s may call, or that call it. It needs service:read and node:read on them", s.caller)
	}
	if transparent != nil {
		addLine(&s.working, "%s has a transparent proxy, which reaches only services that intentions allow. "+
			"For a service that is not listed, add -upstream=NAME, and -upstream-peer=PEER if it is imported", s.caller)
	}
	return looks
}

// chain returns a compiled discovery chain, or nil if too many were read.
func (s *meshSearch) chain(ctx context.Context, key chainKey) *meshChain {
	if chain, known := s.chains[key]; known {
		return chain
	}
	if len(s.chains) > maxMeshReads {
		s.truncated = true
		return nil
	}
	r := apiclient.Request{Method: http.MethodGet, Path: "/v1/discovery-chain/" + key.service, Query: url.Values{}}
	if key.datacenter != "" {
		r.Query.Set("compile-dc", key.datacenter)
	}
	if key.protocol != "" { // tcp turns off routers and splitters
		body, _ := json.Marshal(map[string]string{"OverrideProtocol": strings.ToLower(key.protocol)})
		r.Method, r.Body = http.MethodPost, bytes.NewReader(body)
	}
	var response struct{ Chain meshChain }
	err := s.client.Call(ctx, r, &response)
	response.Chain.err = err
	s.chains[key] = &response.Chain
	return &response.Chain
}
