package preflight

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"lictor/catalog"
	"lictor/internal/apiclient"
	"lictor/internal/filter"
	"lictor/internal/mesh/configentry"
)

// These predicates inspect proxies, config entries and the mesh's CA.

// A proxy is a sidecar or gateway in the catalog.
type proxy struct {
	Node, ServiceKind, ServiceName string
	ServiceProxy                   catalog.Proxy
}

// proxies returns all proxies, ordered by name.
func (k *Cluster) proxies() ([]proxy, error) { return readProxies[proxy](k) }

// readProxies decodes each proxy's catalog entry as a T. Older Consul servers cannot filter the list of services, so all services
// are read then: a Consul agent ignores that filter, and a Lictor agent refuses it.
func readProxies[T any](k *Cluster) ([]T, error) {
	query := url.Values{"filter": {`ServiceKind != ""`}}
	services, listErr := Get[map[string][]string](k, "/v1/catalog/services", query)
	if status, ok := errors.AsType[*apiclient.Status](listErr); ok && status.Code == http.StatusNotImplemented {
		services, listErr = Get[map[string][]string](k, "/v1/catalog/services", nil)
	}
	instances, err := getEach[[]T](k, "/v1/catalog/service/", slices.Sorted(maps.Keys(services)), query)
	return slices.Concat(instances...), cmp.Or(listErr, err)
}

// ifProxies leaves a note to the operator if the datacenter has proxies of one of the kinds.
func ifProxies(kinds ...string) predicate {
	return func(k *Cluster) ([]string, error) {
		proxies, err := k.proxies()
		hasKind := func(p proxy) bool { return slices.Contains(kinds, p.ServiceKind) }
		return ifUsed(slices.ContainsFunc(proxies, hasKind), err)
	}
}

func trustsCAForKeys(k *Cluster) ([]string, error) {
	providers, err := entries[struct {
		Name          string
		JSONWebKeySet struct {
			Remote struct {
				URI         string
				JWKSCluster struct{ TLSCertificates configentry.KeyTLS }
			}
		}
	}](k, configentry.JWTProvider)
	var names []string
	for _, p := range providers {
		remote := p.JSONWebKeySet.Remote
		if strings.HasPrefix(strings.ToLower(remote.URI), "https:") && remote.JWKSCluster.TLSCertificates.TrustedCA != nil {
			names = append(names, p.Name)
		}
	}
	return found("JWT providers with TrustedCA", names), err
}

func hasRootWithChain(k *Cluster) ([]string, error) {
	if proxies, err := k.proxies(); len(proxies) == 0 {
		return nil, err
	}
	ca, err := Get[struct {
		Roots []struct{ ID, RootCert string }
	}](k, "/v1/connect/ca/roots", nil)
	var ids []string
	for _, root := range ca.Roots {
		if strings.Count(root.RootCert, "-----BEGIN CERTIFICATE-----") > 1 {
			ids = append(ids, root.ID)
		}
	}
	return found("roots below another CA", ids), err
}

// subsetsLoseInstances lets the running servers select each subset that uses "matches", and applies this release's filter to the result.
func subsetsLoseInstances(k *Cluster) (triggers []string, firstErr error) {
	resolvers, firstErr := entries[struct {
		Name    string
		Subsets map[string]struct{ Filter string }
	}](k, configentry.ServiceResolver)
	for _, r := range resolvers {
		for _, name := range slices.Sorted(maps.Keys(r.Subsets)) {
			lost, err := k.lostInstances(r.Name, r.Subsets[name].Filter)
			triggers = append(triggers, found(fmt.Sprintf("instances that leave the subset %q of %q", name, r.Name), lost)...)
			firstErr = cmp.Or(firstErr, err)
		}
	}
	return triggers, firstErr
}

func (k *Cluster) lostInstances(service, expression string) (ids []string, err error) {
	if len(filter.MatchedKeys(expression)) == 0 {
		return nil, nil
	}
	subset, err := catalog.NewFilter[*catalog.Entry](expression)
	if err != nil {
		return nil, fmt.Errorf("a subset of %q: %w", service, err)
	}
	selected, err := Get[[]*catalog.Entry](k, "/v1/health/connect/"+service, url.Values{"filter": {expression}})
	for _, e := range selected {
		if keep, _ := subset.Keep(e); !keep { // fails only for another row type
			ids = append(ids, e.Node.Node+"/"+e.Service.ID)
		}
	}
	return ids, err
}
