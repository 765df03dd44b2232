package preflight

import (
	"cmp"
	"strings"

	"lictor/catalog"
	"lictor/internal/foundation/consulversion"
	"lictor/internal/mesh/configentry"
	"lictor/internal/mesh/xds/extension"
)

// These predicates find the config entries and registrations that stay stored, but that this release would refuse.

// entries returns the config entries of a kind. There are none if the agent's version of Consul lacks the kind.
func entries[T any](k *Cluster, kind string) ([]T, error) {
	if !consulversion.Of(k.version).HasKind(kind) {
		return nil, nil
	}
	return Get[[]T](k, "/v1/config/"+kind, nil)
}

func hasRefusedIntentions(k *Cluster) (triggers []string, err error) {
	forms, err := entries[configentry.Form](k, configentry.ServiceIntentions)
	for _, form := range forms {
		e, invalid := configentry.Parse(form)
		if invalid != nil {
			continue // it has a field of a later Consul, which the trial import reports
		}
		refusal := configentry.Check(e)
		triggers = append(triggers, foundIf(refusal != nil, "the intentions of %q: %v", e.Name, refusal)...)
	}
	return triggers, err
}

func hasInvalidExtensions(k *Cluster) ([]string, error) {
	isInvalid := func(all []catalog.EnvoyExtension) bool {
		return configentry.AdmitExtensions(all, extension.Check) != nil
	}
	proxies, firstErr := k.proxies()
	var names []string
	for _, p := range proxies {
		if isInvalid(p.ServiceProxy.EnvoyExtensions) {
			names = append(names, p.Node+"/"+p.ServiceName)
		}
	}
	for _, kind := range []string{configentry.ProxyDefaults, configentry.ServiceDefaults} {
		all, err := entries[struct {
			Name            string
			EnvoyExtensions []catalog.EnvoyExtension
		}](k, kind)
		firstErr = cmp.Or(firstErr, err)
		for _, e := range all {
			if isInvalid(e.EnvoyExtensions) {
				names = append(names, kind+"/"+e.Name)
			}
		}
	}
	return found("invalid extensions in", names), firstErr
}

// listensForHTTPOverTCP takes a service-defaults entry without a protocol for TCP, as the refusal does.
func listensForHTTPOverTCP(k *Cluster) ([]string, error) {
	gateways, gatewaysErr := entries[struct {
		Name      string
		Listeners []struct {
			Protocol string
			Services namedServices
		}
	}](k, configentry.IngressGateway)
	if len(gateways) == 0 {
		return nil, gatewaysErr
	}
	protocolOf, err := k.protocols()
	isTCP := func(protocol string) bool { return protocol == "" || strings.EqualFold(protocol, "tcp") }
	var names []string
	for _, g := range gateways {
		for _, l := range g.Listeners {
			for _, s := range l.Services {
				if isTCP(l.Protocol) && !isTCP(protocolOf(s.Name)) {
					names = append(names, call{g.Name, s.Name}.String())
				}
			}
		}
	}
	return found("TCP listeners for services with another protocol", names), cmp.Or(gatewaysErr, err)
}

// protocols returns a function that looks up a service's protocol in its service-defaults entry, or without one in proxy-defaults.
func (k *Cluster) protocols() (func(service string) string, error) {
	global, globalErr := entries[struct{ Config struct{ Protocol string } }](k, configentry.ProxyDefaults)
	services, err := entries[struct{ Name, Protocol string }](k, configentry.ServiceDefaults)
	own := map[string]string{}
	for _, s := range services {
		own[s.Name] = s.Protocol
	}
	return func(service string) string {
		protocol, hasEntry := own[service]
		if !hasEntry && len(global) > 0 {
			return global[0].Config.Protocol
		}
		return protocol
	}, cmp.Or(globalErr, err)
}
