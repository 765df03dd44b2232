package troubleshoot

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"lictor/catalog"
	"lictor/cmd/lictor/cli"
	"lictor/internal/apiclient"
)

// A targetVerdict is what the servers know about calls to a target of a discovery chain.
type targetVerdict struct {
	outage    string // why no instance can be reached; a failover then applies
	unknown   string // why the target could not be checked
	denial    string
	condition string // how the intention depends on the request
	health    string // without an outage
	spill     int    // the percentage of calls that Envoy sends to later targets although this one has no outage
	outside   bool   // the service has no proxy or gateway
}

// follow explains an upstream in this cluster.
func (s *meshSearch) follow(ctx context.Context, c meshCall) {
	if c.query {
		s.followQuery(ctx, c)
		return
	}
	chain := s.chain(ctx, c.chainKey)
	if chain == nil {
		return
	}
	if chain.err != nil {
		addLine(&s.problems, "upstream %q was not checked: %s", c.service, readFailure(chain.err))
	}
	for _, name := range slices.Sorted(maps.Keys(chain.Nodes)) {
		if r := chain.Nodes[name].Resolver; r != nil {
			s.followResolver(ctx, c, chain, append([]string{r.Target}, r.Failover.Targets...))
		}
	}
}

// followResolver explains the targets of a resolver, up to the last that gets calls.
func (s *meshSearch) followResolver(ctx context.Context, c meshCall, chain *meshChain, ids []string) {
	placed := 0 // the percentage of calls that earlier targets take
	for n, id := range ids {
		t := chain.Targets[id]
		t.MeshGateway.Mode = cmp.Or(c.mode, t.MeshGateway.Mode)
		subject := fmt.Sprintf("upstream %q", c.service)
		if n > 0 {
			subject += ", failing over to " + t.title(s.home)
		} else if t.Service != c.service || t.ServiceSubset != "" || t.Datacenter != s.home {
			subject += ", at " + t.title(s.home)
		}
		if t.Peer != "" {
			if n > 0 {
				addLine(&s.problems, "%s: see the lines about that peer", subject)
			}
			return
		}
		v, known := s.verdicts[t]
		if !known && !s.mayRead(ctx) {
			return
		} else if !known {
			v = s.examine(ctx, t)
			s.verdicts[t] = v
		}
		if v.outside && c.guessed && chain.Default {
			return
		}
		s.record(subject, v)
		if v.outage != "" {
			continue
		}
		if placed += allCalls - v.spill; placed >= allCalls || c.builtin || n == len(ids)-1 {
			return
		}
		addLine(&s.problems, "%s: too few instances are healthy, so Envoy also calls the next healthy failover target. "+
			"The built-in proxy does that only when none is healthy", subject)
	}
}

func (s *meshSearch) mayRead(ctx context.Context) bool {
	may := len(s.verdicts) < maxMeshReads && ctx.Err() == nil
	s.truncated = s.truncated || !may
	return may
}

func (s *meshSearch) record(subject string, v targetVerdict) {
	for _, problem := range []string{v.unknown, v.outage, v.denial, v.condition} {
		if problem != "" {
			addLine(&s.problems, "%s: %s", subject, problem)
		}
	}
	if v.unknown+v.outage+v.denial == "" {
		addLine(&s.working, "%s: %s", subject, v.health)
	}
}

func (t chainTarget) title(home string) string {
	text := fmt.Sprintf("service %q", t.Service)
	if t.ServiceSubset != "" {
		text = fmt.Sprintf("subset %q of %s", t.ServiceSubset, text)
	}
	if t.Peer != "" {
		return fmt.Sprintf("%s of peer %q", text, t.Peer)
	} else if t.Datacenter != home {
		return text + " in datacenter " + t.Datacenter
	}
	return text
}

func (t chainTarget) usesGateway(home string) bool {
	return t.Datacenter != home && (t.MeshGateway.Mode == "local" || t.MeshGateway.Mode == "remote")
}

func (s *meshSearch) followQuery(ctx context.Context, c meshCall) {
	key := chainTarget{ServiceSubset: c.service, Datacenter: cmp.Or(c.datacenter, s.home)} // no target of a chain lacks a service
	if _, known := s.verdicts[key]; known || !s.mayRead(ctx) {
		return
	}
	var result struct {
		Service, Datacenter string
		Nodes               []struct{}
	}
	var v targetVerdict
	switch err := s.client.Get(ctx, "/v1/query/"+c.service+"/execute", url.Values{"connect": {"true"}, "dc": {key.Datacenter}}, &result); {
	case apiclient.NotFound(err):
		v.outage = "there is no such prepared query. Create it, or correct destination_name"
	case err != nil:
		v.unknown = readFailure(err)
	case len(result.Nodes) == 0:
		v.outage = "it finds no healthy instance with a sidecar that the token can read. Run lictor troubleshoot service " + cli.ShellArgs(result.Service)
	default:
		v.health = fmt.Sprintf("it finds %d instances of %s", len(result.Nodes), result.Service)
		v.denial, v.condition = s.intention(ctx, result.Service, cmp.Or(result.Datacenter, key.Datacenter))
	}
	s.verdicts[key] = v
	s.record(fmt.Sprintf("upstream query %q", c.service), v)
}

func readFailure(err error) string {
	var status *apiclient.Status
	if errors.As(err, &status) && status.Code == http.StatusForbidden {
		return "the token cannot read it. Use a token with service:read on it and its sidecars, and node:read on their nodes. " +
			"For another datacenter, it must be global"
	}
	return fmt.Sprintf("failed to read it: %s", err)
}

func (s *meshSearch) examine(ctx context.Context, t chainTarget) (v targetVerdict) {
	query := url.Values{"dc": {t.Datacenter}}
	if t.Subset.Filter != "" {
		query.Set("filter", t.Subset.Filter)
	}
	all, hidden, err := s.client.ConnectHealth(ctx, t.Service, query)
	healthy := usable(all, t.Subset.OnlyPassing)
	switch {
	case t.Datacenter != s.home && failedToReachServers(err):
		return targetVerdict{unknown: readFailure(err) + ". Run lictor troubleshoot leader -datacenter=" + cli.ShellWord(t.Datacenter)}
	case err != nil:
		return targetVerdict{unknown: readFailure(err)}
	case len(healthy) == 0 && (hidden || (len(all) == 0 && s.client.Token() == "" && s.client.SawDefaultDeny())):
		v.unknown = "the token sees no healthy instance, but ACLs may hide some. Use a token with service:read on it and its sidecars, and node:read on their nodes"
	case len(all) == 0:
		return s.explainAbsence(ctx, t)
	case len(healthy) == 0:
		v.outage = fmt.Sprintf("none of its %d instances is healthy: %s", len(all), s.unhealthyCause(all[0], t))
	default:
		v.health = fmt.Sprintf("%d of %d instances are healthy, and intentions admit %s", len(healthy), len(all), s.caller)
		if hidden {
			v.health += ". The token hides further instances"
		}
		route, cause := s.route(ctx, t, healthy)
		v.health += route + s.uncheckedHint(ctx, t, healthy[0])
		v.outage = cause
		if !hidden && !t.usesGateway(s.home) { // Envoy counts a gateway's instances, and not those behind it
			v.spill = allCalls - failoverShare(len(healthy), len(all))
		}
	}
	v.denial, v.condition = s.intention(ctx, t.Service, t.Datacenter)
	return v
}

// explainAbsence says why a target has no instance in the mesh.
func (s *meshSearch) explainAbsence(ctx context.Context, t chainTarget) targetVerdict {
	query := url.Values{"dc": {t.Datacenter}}
	if t.Subset.Filter != "" {
		switch all, _, err := s.client.ConnectHealth(ctx, t.Service, query); {
		case err != nil:
			return targetVerdict{unknown: readFailure(err)}
		case len(all) > 0:
			return targetVerdict{outage: fmt.Sprintf("the subset is empty: none of the %d instances matches `%s`. "+
				"Correct the service-resolver of %s, or the tags and metadata of its sidecars", len(all), t.Subset.Filter, t.Service)}
		}
	}
	switch all, hidden, err := s.client.ServiceHealth(ctx, t.Service, query); {
	case err != nil:
		return targetVerdict{unknown: readFailure(err)}
	case len(all) > 0 || hidden:
		return targetVerdict{outside: true, outage: "it is registered, but has no sidecar. Add connect.sidecar_service, or link it to a terminating gateway"}
	}
	if s.names[t.Datacenter] == nil {
		var services map[string][]string
		_ = s.client.Get(ctx, "/v1/catalog/services", query, &services) // only for the suggestion
		s.names[t.Datacenter] = map[string]bool{}
		for name := range services {
			s.names[t.Datacenter][name] = true
		}
	}
	cause := fmt.Sprintf("no service %q is registered. Register it, or correct the name", t.Service)
	if near := similar(t.Service, s.names[t.Datacenter]); near != "" {
		cause += ". Did you mean: " + near + "?"
	}
	return targetVerdict{outage: cause}
}

func usable(all []apiclient.ServiceEntry, onlyPassing bool) []apiclient.ServiceEntry {
	fails := func(c apiclient.Check) bool {
		return c.Status == catalog.Critical || (onlyPassing && c.Status == catalog.Warning)
	}
	return slices.DeleteFunc(slices.Clone(all), func(i apiclient.ServiceEntry) bool { return slices.ContainsFunc(i.Checks, fails) })
}

// sidecarCause describes a critical check of the sidecar itself. An alias check mirrors the application.
func (s *meshSearch) sidecarCause(i apiclient.ServiceEntry, datacenter string) string {
	fix := "Start its proxy with lictor connect envoy or lictor connect proxy, or read its log"
	switch noPort := s.missingGRPC(i.Node.Node); {
	case i.Service.Meta[catalog.BuiltinProxyMeta] != "":
	case i.Node.Node != s.agent.Config.NodeName || datacenter != s.agent.Config.Datacenter:
		fix += ". Envoy needs ports.grpc or ports.grpc_tls on that node's agent"
	case noPort != "":
		fix = noPort + ". Or start the built-in proxy with lictor connect proxy"
	}
	for _, c := range i.Checks {
		if i.Service.Kind == catalog.ConnectProxy && c.Status == catalog.Critical && c.ServiceID != "" && c.Type != "alias" && c.Type != catalog.TypeMaintenance {
			return fmt.Sprintf("the sidecar %s on node %s is down (check %s: %s). %s", i.Service.ID, i.Node.Node, c.CheckID, firstLine(c.Output), fix)
		}
	}
	return ""
}

func (s *meshSearch) unhealthyCause(i apiclient.ServiceEntry, t chainTarget) string {
	if cause := s.sidecarCause(i, t.Datacenter); cause != "" {
		return cause
	}
	command := "lictor troubleshoot service "
	if t.Datacenter != s.home || s.datacenter != "" {
		command += "-datacenter=" + t.Datacenter + " "
	}
	failing := slices.IndexFunc(i.Checks, func(c apiclient.Check) bool { return c.Status == catalog.Critical })
	if failing < 0 {
		return "the subset has OnlyPassing, and a check has status warning. Run " + command + t.Service
	}
	c := i.Checks[failing]
	c.Node = i.Node.Node
	if c.Type == "alias" {
		return fmt.Sprintf("the application on node %s fails a check: %s. Run %s%s", c.Node, firstLine(c.Output), command, t.Service)
	}
	return fmt.Sprintf("%s is critical: %s. Run %s%s", checkTitle(c), firstLine(c.Output), command, t.Service)
}

// uncheckedHint warns that a sidecar is healthy whether or not an application without checks listens.
func (s *meshSearch) uncheckedHint(ctx context.Context, t chainTarget, i apiclient.ServiceEntry) string {
	var checks []struct{}
	err := s.client.Get(ctx, "/v1/health/checks/"+t.Service, url.Values{"dc": {t.Datacenter}}, &checks)
	if err != nil || len(checks) > 0 || i.Service.Kind != catalog.ConnectProxy {
		return ""
	}
	return ". No check tests whether its application listens: add one, or run lictor troubleshoot proxy on its host"
}

// gatewayModeAdvice is for calls to another datacenter, which may dial addresses that only its own network can reach.
const gatewayModeAdvice = "If the caller's network cannot reach that datacenter's sidecars, run mesh gateways, and set the mesh gateway mode " +
	"to local or remote: MeshGateway.Mode in proxy-defaults, or mesh_gateway.mode in the upstream"

// route says which addresses the calls to another datacenter dial, or why they have no way there.
func (s *meshSearch) route(ctx context.Context, t chainTarget, healthy []apiclient.ServiceEntry) (route, cause string) {
	mode := t.MeshGateway.Mode
	if t.Datacenter == s.home {
		return "", ""
	} else if !t.usesGateway(s.home) {
		return ". Calls dial them without a mesh gateway, at " + dialed(healthy, true) + ". " + gatewayModeAdvice, ""
	}
	datacenters := []string{t.Datacenter}
	if mode == "local" {
		datacenters = []string{s.home, t.Datacenter}
	}
	for _, dc := range datacenters {
		list := s.meshGateways(ctx, dc)
		if list.lacking() {
			return "", fmt.Sprintf("the mesh gateway mode is %s, but datacenter %s has no healthy mesh gateway that the token can read. "+
				"Start one with lictor connect envoy -gateway=mesh -register", mode, dc)
		} else if list.known {
			route += fmt.Sprintf(". Calls dial the mesh gateways of %s at %s", dc, dialed(list.healthy, dc != s.home))
		} else {
			route += fmt.Sprintf(". The mesh gateways of %s were not checked", dc)
		}
	}
	return route, ""
}

// dialed formats the addresses by which proxies reach instances, from the same datacenter or over the WAN.
func dialed(all []apiclient.ServiceEntry, wan bool) string {
	var addresses []string
	for _, i := range all {
		host, port := cmp.Or(i.Service.Address, i.Node.Address), i.Service.Port
		if tagged := i.Service.TaggedAddresses["wan"]; wan {
			host, port = cmp.Or(tagged.Address, i.Service.Address, i.Node.TaggedAddresses["wan"], host), cmp.Or(tagged.Port, port)
		}
		addresses = append(addresses, net.JoinHostPort(strings.Trim(host, "[]"), strconv.Itoa(port)))
	}
	return cli.QuoteNames(addresses)
}

// A gatewayList has the healthy mesh gateways of a datacenter.
type gatewayList struct {
	healthy []apiclient.ServiceEntry
	known   bool // the catalog was read
}

func (l gatewayList) lacking() bool { return l.known && len(l.healthy) == 0 }

func (s *meshSearch) meshGateways(ctx context.Context, datacenter string) gatewayList {
	if list, read := s.gateways[datacenter]; read {
		return list
	}
	var names map[string][]string
	err := s.client.Get(ctx, "/v1/catalog/services", url.Values{"dc": {datacenter}, "filter": {`ServiceKind == "mesh-gateway"`}}, &names)
	list := gatewayList{known: err == nil && len(names) <= maxMeshReads}
	for name := range names {
		if list.known {
			all, _, err := s.client.ServiceHealth(ctx, name, url.Values{"dc": {datacenter}})
			list = gatewayList{append(list.healthy, usable(all, false)...), err == nil}
		}
	}
	s.gateways[datacenter] = list
	return list
}

// intention returns why the caller may not call a service or why that is unknown, and how it depends on the request.
func (s *meshSearch) intention(ctx context.Context, service, datacenter string) (denial, condition string) {
	v, err := s.intentions.decide(ctx, service, datacenter)
	if err != nil {
		return "its intentions were not checked: " + readFailure(err), ""
	}
	return cmp.Or(v.denial, v.ambiguity), v.condition
}
