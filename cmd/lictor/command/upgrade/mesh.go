package upgrade

import (
	"cmp"
	"fmt"
	"slices"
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

// setsKey matches an entry that has a value for one of the keys, at any depth.
func setsKey(keys ...string) func(configentry.Form) bool {
	var matches func(value any) bool
	matches = func(value any) bool {
		switch v := value.(type) {
		case []any:
			return slices.ContainsFunc(v, matches)
		case map[string]any:
			for key, item := range v {
				if (slices.Contains(keys, key) && item != nil && item != "") || matches(item) {
					return true
				}
			}
		}
		return false
	}
	return func(entry configentry.Form) bool { return matches(map[string]any(entry)) }
}

func deniesByDefaultWithoutACLs(k *cluster) ([]string, error) {
	s := k.settings
	return foundIf(!s.ACLsEnabled && s.ACLDefaultPolicy == "deny" && s.DefaultIntentionPolicy == "", "acl.default_policy is deny without ACLs"), nil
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
