package proxycheck

import (
	"fmt"

	"lictor/catalog"
	"lictor/internal/mesh/configentry"
	"lictor/internal/mesh/xds/extension"
)

// Extensions describes each extension of a config entry that Envoy proxies cannot apply, and what they do instead.
func Extensions(e *configentry.Entry) (warnings []string) {
	for i, x := range configentry.LookupOf(e).EnvoyExtensions(e.Name) {
		err := extension.Check(catalog.EnvoyExtension(x))
		if err == nil {
			continue
		}
		effect := "Envoy runs without this extension"
		for _, kind := range []string{catalog.APIGateway, catalog.IngressGateway, catalog.MeshGatewayKind, catalog.TerminatingGateway, catalog.ConnectProxy} {
			if traffic := deniedTraffic(catalog.EnvoyExtension(x), kind); traffic != "" {
				effect = fmt.Sprintf("Envoy proxies of kind %s deny all %s traffic until you correct or remove this extension", kind, traffic)
			}
		}
		warnings = append(warnings, fmt.Sprintf("EnvoyExtensions[%d][%s]: %v. %s.", i, x.Name, err, effect))
	}
	return warnings
}

// deniedTraffic names the directions that a kind of proxy closes if it cannot apply x, or returns "".
func deniedTraffic(x catalog.EnvoyExtension, kind string) string {
	switch inbound, outbound := extension.Closes(x, kind); {
	case inbound && outbound:
		return "inbound and outbound"
	case inbound:
		return "inbound"
	case outbound:
		return "outbound"
	}
	return ""
}
