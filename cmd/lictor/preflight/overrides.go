package preflight

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"lictor/catalog"
	"lictor/cmd/lictor/cli"
	"lictor/internal/acl"
	"lictor/internal/acl/store"
	"lictor/internal/mesh/configentry"
)

// overridesLackPermission finds the services whose next registration strict permissions would refuse. The catalog does not say which
// token registers a service, so it is affected for certain only if none of the tokens that can register it has mesh:write.
func overridesLackPermission(k *Cluster) ([]string, error) {
	if !k.hasACLs || k.setsKey("acl.enable_strict_permissions") {
		return nil, nil
	}
	services, servicesErr := k.servicesWithOverrides()
	if len(services) == 0 {
		return nil, servicesErr
	}
	if !k.running.ServerMode && k.running.ACLsEnabled && !k.deniesByACLs() {
		return nil, errors.New("the default ACL policy of the servers decides: send the command to a server")
	}
	tokens, err := k.applicationTokens()
	if err != nil {
		return nil, err
	}
	var refused, uncertain []string
	for _, service := range services {
		var with, without bool
		for _, t := range tokens {
			if t.Allow(acl.Service, service, acl.Write) {
				hasMesh := t.Allow(acl.Mesh, "", acl.Write)
				with, without = with || hasMesh, without || !hasMesh
			}
		}
		if without && with {
			uncertain = append(uncertain, service)
		} else if without {
			refused = append(refused, service)
		}
	}
	if len(uncertain) > 0 {
		err = fmt.Errorf("only some of the tokens that can register these proxies have mesh:write: %s", cli.QuoteNames(uncertain))
	}
	return found("proxies with overrides whose tokens lack mesh:write", refused), cmp.Or(servicesErr, err)
}

// ifServiceDefaultsOverride leaves the decision to the operator, because an entry does not say which token writes it.
func ifServiceDefaultsOverride(k *Cluster) ([]string, error) {
	if !k.hasACLs || k.setsKey("acl.enable_strict_permissions") {
		return nil, nil
	}
	overrides, err := k.centralOverrides(configentry.ServiceDefaults)
	return ifUsed(len(overrides) > 0, err)
}

// setsKey reports whether the agent's files were given, and set a key.
func (k *Cluster) setsKey(key string) bool {
	if k.Files == nil {
		return false
	}
	_, isSet := k.Files.Origins[key]
	return isSet
}

// servicesWithOverrides names the proxies that have overrides of their own. Agents merge those of config entries into the catalog.
func (k *Cluster) servicesWithOverrides() (names []string, err error) {
	proxies, proxiesErr := k.proxies()
	proxies = slices.DeleteFunc(proxies, func(p proxy) bool { return len(p.ServiceProxy.Overrides()) == 0 })
	if len(proxies) == 0 {
		return nil, proxiesErr
	}
	central, err := k.centralOverrides(configentry.ProxyDefaults, configentry.ServiceDefaults)
	if err != nil {
		return nil, err
	}
	for _, p := range proxies {
		if catalog.AuthorizeOverrides(acl.DenyAll(), p.ServiceProxy.Overrides(), central) != nil {
			names = append(names, p.ServiceName)
		}
	}
	return slices.Compact(names), proxiesErr
}

// centralOverrides lists the overrides of the config entries of some kinds, in the form that they have in a registration.
func (k *Cluster) centralOverrides(kinds ...string) (all []catalog.Override, firstErr error) {
	type upstream struct{ EnvoyListenerJSON, EnvoyClusterJSON string }
	type defaults struct {
		Config          map[string]any
		EnvoyExtensions []catalog.EnvoyExtension
		UpstreamConfig  struct {
			Defaults  upstream
			Overrides []upstream
		}
	}
	var stored []defaults
	for _, kind := range kinds {
		ofKind, err := entries[defaults](k, kind)
		stored = append(stored, ofKind...)
		firstErr = cmp.Or(firstErr, err)
	}
	for _, d := range stored {
		merged := catalog.Proxy{Config: d.Config, EnvoyExtensions: d.EnvoyExtensions}
		for _, u := range append(d.UpstreamConfig.Overrides, d.UpstreamConfig.Defaults) {
			settings := map[string]any{"envoy_listener_json": u.EnvoyListenerJSON, "envoy_cluster_json": u.EnvoyClusterJSON}
			merged.Upstreams = append(merged.Upstreams, catalog.Upstream{Config: settings})
		}
		all = append(all, merged.Overrides()...)
	}
	return all, firstErr
}

// applicationTokens returns the distinct permissions of the tokens, apart from those that may change ACLs.
func (k *Cluster) applicationTokens() ([]*acl.PolicySet, error) {
	tokens, tokensErr := listACLs[store.Grants](k, "tokens")
	roles, rolesErr := listACLs[*store.Role](k, "roles")
	policies, err := k.policies()
	if err := cmp.Or(tokensErr, rolesErr, err); err != nil {
		return nil, err
	}
	definitions := store.NewDefinitions(k.Datacenter, policies, roles)
	var sets []*acl.PolicySet
	seen := map[string]bool{}
	for _, grants := range tokens {
		key, _ := json.Marshal(grants) // it was just decoded
		if seen[string(key)] {
			continue
		}
		seen[string(key)] = true
		if set := definitions.Compile(&grants, k.aclDefaults()); !set.Allow(acl.ACL, "", acl.Write) {
			sets = append(sets, set)
		}
	}
	return sets, nil
}
