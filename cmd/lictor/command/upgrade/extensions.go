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

func setsChangedExtension(entry configentry.Form) bool {
	var fields struct{ EnvoyExtensions []catalog.EnvoyExtension }
	return configentry.DecodeForm(entry, &fields) != nil || slices.ContainsFunc(fields.EnvoyExtensions, changesEffect)
}

func hasChangedExtensions(k *cluster) ([]string, error) {
	triggers, entriesErr := anyOf(
		entries("proxy-defaults with such an extension", configentry.ProxyDefaults, setsChangedExtension),
		entries("service-defaults with such an extension", configentry.ServiceDefaults, setsChangedExtension),
	)(k)
	if !release.AtLeast(k.release, "0.2.0") { // registrations had no extensions, and the filter would fail
		return triggers, entriesErr
	}
	ids, err := k.instances(hasExtensions, func(i instance) bool { return slices.ContainsFunc(i.ServiceProxy.EnvoyExtensions, changesEffect) })
	return append(triggers, found("proxies with such an extension", ids)...), cmp.Or(entriesErr, err)
}
