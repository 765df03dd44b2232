package upgrade

import (
	"cmp"
	"slices"
	"strings"

	"lictor/catalog"
	"lictor/internal/foundation/release"
	"lictor/internal/mesh/configentry"
	"lictor/internal/mesh/xds/extension"
)

const hasExtensions = `ServiceProxy.EnvoyExtensions is not empty`

// changesEffect reports whether 0.8.0 applies an Envoy extension, or closes another direction for it than 0.7.2 did.
func changesEffect(x catalog.EnvoyExtension) bool {
	var args struct{ ProxyType, Listener, ListenerType string }
	if configentry.DecodeForm(x.Arguments, &args) != nil {
		return false // both directions, in both releases
	}
	wasOutbound := strings.EqualFold(cmp.Or(args.Listener, args.ListenerType), "outbound")
	inbound, outbound := extension.Closes(x, catalog.ConnectProxy)
	return extension.Check(x) == nil || (wasOutbound && inbound) || (!wasOutbound && outbound)
}

func isLua(x catalog.EnvoyExtension) bool      { return x.Name == "builtin/lua" }
func isExtAuthz(x catalog.EnvoyExtension) bool { return x.Name == "builtin/ext-authz" }

// usesExtension applies if a config entry or a proxy has a matching Envoy extension.
func usesExtension(matches func(catalog.EnvoyExtension) bool) predicate {
	sets := func(entry configentry.Form) bool {
		var fields struct{ EnvoyExtensions []catalog.EnvoyExtension }
		return configentry.DecodeForm(entry, &fields) != nil || slices.ContainsFunc(fields.EnvoyExtensions, matches)
	}
	return func(k *cluster) ([]string, error) {
		triggers, entriesErr := anyOf(
			entries("proxy-defaults with such an extension", configentry.ProxyDefaults, sets),
			entries("service-defaults with such an extension", configentry.ServiceDefaults, sets),
		)(k)
		if !release.AtLeast(k.release, "0.2.0") { // registrations had no extensions, and the filter would fail
			return triggers, entriesErr
		}
		ids, err := k.instances(hasExtensions, func(i instance) bool { return slices.ContainsFunc(i.ServiceProxy.EnvoyExtensions, matches) })
		return append(triggers, found("proxies with such an extension", ids)...), cmp.Or(entriesErr, err)
	}
}
