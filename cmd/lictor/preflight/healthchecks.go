package preflight

import (
	"cmp"
	"maps"
	"net/url"
	"slices"

	"lictor/catalog"
)

// These predicates inspect health checks in the catalog.

// An instanceKey identifies an instance, or its node if ServiceID is empty.
type instanceKey struct{ Node, ServiceID string }

// A sidecarHealth is a sidecar that has no alias check.
type sidecarHealth struct {
	name            string // NODE/ID
	hidesItsService bool   // it is in discovery, although its service is critical
}

// sidecarsWithoutAlias returns the proxies that have the ID of a sidecar_service, and no alias check.
func (k *Cluster) sidecarsWithoutAlias() (all []sidecarHealth, err error) {
	proxies, readErr := readProxies[struct {
		instanceKey
		ServiceProxy struct{ DestinationServiceID string }
	}](k)
	if len(proxies) == 0 {
		return nil, readErr
	}
	aliased, critical, err := k.aliasedAndCritical()
	if err != nil { // a hidden alias would look like none
		return nil, err
	}
	for _, p := range proxies {
		service := instanceKey{p.Node, p.ServiceProxy.DestinationServiceID}
		if p.ServiceID == service.ServiceID+"-sidecar-proxy" && !aliased[p.instanceKey] {
			passes := !critical[p.instanceKey] && !critical[instanceKey{Node: p.Node}]
			all = append(all, sidecarHealth{p.Node + "/" + p.ServiceID, passes && critical[service]})
		}
	}
	return all, readErr
}

// aliasedAndCritical returns the instances and nodes that have an alias check, and those that have a critical check.
func (k *Cluster) aliasedAndCritical() (aliased, critical map[instanceKey]bool, err error) {
	checks, err := Get[[]struct {
		instanceKey
		Type, Status string
	}](k, "/v1/health/state/any", url.Values{"filter": {`Type == "alias" or Status == "critical"`}})
	aliased, critical = map[instanceKey]bool{}, map[instanceKey]bool{}
	for _, c := range checks {
		aliased[c.instanceKey] = aliased[c.instanceKey] || c.Type == catalog.TypeAlias
		critical[c.instanceKey] = critical[c.instanceKey] || c.Status == catalog.Critical
	}
	return aliased, critical, err
}

func sidecarsLackAlias(k *Cluster) ([]string, error) {
	sidecars, err := k.sidecarsWithoutAlias()
	var all, hiding []string
	for _, s := range sidecars {
		all = append(all, s.name)
		if s.hidesItsService {
			hiding = append(hiding, s.name)
		}
	}
	return slices.Concat(found("passing sidecars whose service is critical", hiding), found("sidecars without an alias check", all)), err
}

func ifExternalNodes(k *Cluster) ([]string, error) {
	nodes, err := Get[[]struct{}](k, "/v1/catalog/nodes", url.Values{"node-meta": {"external-node:true"}})
	return ifUsed(len(nodes) > 0, err)
}

// sharesIDs leaves TTL checks to the operator, because only the last instance with an ID has the check.
func sharesIDs(k *Cluster) ([]string, error) {
	triggers, servicesErr := takesServerServiceID(k)
	if len(triggers) > 0 {
		return triggers, servicesErr
	}
	checks, err := Get[[]struct{}](k, "/v1/health/state/any", url.Values{"filter": {`Type == "ttl"`}})
	return ifUsed(len(checks) > 0, cmp.Or(servicesErr, err))
}

// takesServerServiceID asks the agent, because the leader keeps replacing such a service in the catalog.
func takesServerServiceID(k *Cluster) ([]string, error) {
	if !k.running.ServerMode {
		return nil, nil
	}
	services, err := Get[map[string]struct{}](k, "/v1/agent/services", nil)
	taken := slices.ContainsFunc(slices.Collect(maps.Keys(services)), catalog.IsServerServiceID)
	return foundIf(taken, `a service with the ID "consul" on the server %q`, k.Node), err
}
