package upgrade

import (
	"cmp"
	"fmt"
	"strings"

	"lictor/internal/mesh/configentry"
)

// These predicates inspect config entries and proxies.

// entries applies if a config entry of the kind matches. A nil function matches all.
func entries(subject, kind string, matches func(configentry.Form) bool) predicate {
	return func(k *cluster) ([]string, error) {
		all, err := get[[]configentry.Form](k, "/v1/config/"+kind, nil)
		var names []string
		for _, e := range all {
			if matches == nil || matches(e) {
				names = append(names, fmt.Sprint(e["Name"]))
			}
		}
		return found(subject, names), err
	}
}

// isRefusedByAPI reports whether this release would refuse to write the entry.
func isRefusedByAPI(form configentry.Form) bool {
	e, err := configentry.Parse(form)
	return err != nil || configentry.Check(e) != nil
}

func bootstrapsRefusedEntry(k *cluster) (triggers []string, err error) {
	for i, form := range k.settings.ConfigEntryBootstrap {
		triggers = append(triggers, foundIf(isRefusedByAPI(form), "entry %d of config_entries.bootstrap", i)...)
	}
	return triggers, nil
}

// namesL7Protocol reports whether a service-defaults entry or a proxy's Config has a protocol other than TCP.
func namesL7Protocol(fields configentry.Form) bool {
	for key, value := range fields {
		if protocol, _ := value.(string); strings.EqualFold(key, "protocol") && protocol != "" && !strings.EqualFold(protocol, "tcp") {
			return true
		}
	}
	return false
}

func defaultsToL7Protocol(entry configentry.Form) bool {
	proxyConfig, _ := entry["Config"].(map[string]any)
	return namesL7Protocol(proxyConfig)
}

func hasL7Services(k *cluster) ([]string, error) {
	triggers, entriesErr := anyOf(
		entries("service-defaults with an HTTP protocol", configentry.ServiceDefaults, namesL7Protocol),
		entries("proxy-defaults with an HTTP protocol", configentry.ProxyDefaults, defaultsToL7Protocol),
	)(k)
	ids, err := k.instances(isSidecar, func(i instance) bool { return namesL7Protocol(i.ServiceProxy.Config) })
	return append(triggers, found("proxies registered with an HTTP protocol", ids)...), cmp.Or(entriesErr, err)
}
