package preflight

import (
	"net/url"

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

func sidecarsHideCriticalServices(k *Cluster) ([]string, error) {
	sidecars, err := k.sidecarsWithoutAlias()
	var names []string
	for _, s := range sidecars {
		if s.hidesItsService {
			names = append(names, s.name)
		}
	}
	return found("passing sidecars whose service is critical", names), err
}

func sidecarsLackAlias(k *Cluster) ([]string, error) {
	sidecars, err := k.sidecarsWithoutAlias()
	var names []string
	for _, s := range sidecars {
		names = append(names, s.name)
	}
	return found("sidecars without an alias check", names), err
}

func ifExternalNodes(k *Cluster) ([]string, error) {
	nodes, err := Get[[]struct{}](k, "/v1/catalog/nodes", url.Values{"node-meta": {"external-node:true"}})
	return ifUsed(len(nodes) > 0, err)
}

func ifTTLChecks(k *Cluster) ([]string, error) {
	checks, err := Get[[]struct{}](k, "/v1/health/state/any", url.Values{"filter": {`Type == "ttl"`}})
	return ifUsed(len(checks) > 0, err)
}
