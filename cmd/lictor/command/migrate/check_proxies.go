package migrate

import (
	"encoding/json"
	"fmt"
	"slices"

	"lictor/catalog"
	"lictor/internal/mesh/configentry"
	"lictor/internal/mesh/xds/extension"
)

// unsupportedProxySettings names the config entries and registrations with settings that make Lictor's proxies deny traffic.
type unsupportedProxySettings struct{ extensions, rateLimits []string }

func (u *unsupportedProxySettings) addService(row stateRow) {
	proxy, _ := row["Proxy"].(map[string]any)
	var extensions []catalog.EnvoyExtension
	if text, err := json.Marshal(proxy["EnvoyExtensions"]); err != nil || json.Unmarshal(text, &extensions) != nil || !allApply(extensions) {
		u.extensions = append(u.extensions, row.join("/", "Node", "ID"))
	}
}

func (u *unsupportedProxySettings) addConfigEntry(row stateRow) error {
	var entry struct {
		EnvoyExtensions []catalog.EnvoyExtension
		RateLimits      configentry.RateLimits
	}
	name := row.join("/", "Kind", "Name")
	if err := json.Unmarshal([]byte(row.join("", "Text")), &entry); err != nil {
		return fmt.Errorf("decode %s: %w", name, err)
	}
	if !allApply(entry.EnvoyExtensions) {
		u.extensions = append(u.extensions, name)
	}
	if limits := entry.RateLimits.InstanceLevel; limits.RequestsPerSecond > 0 || len(limits.Routes) > 0 {
		u.rateLimits = append(u.rateLimits, name)
	}
	return nil
}

func allApply(extensions []catalog.EnvoyExtension) bool {
	return !slices.ContainsFunc(extensions, func(x catalog.EnvoyExtension) bool { return extension.Check(x) != nil })
}

// checkProxySettings only warns, because Consul clients keep applying these settings after the cutover.
func (r *checkReport) checkProxySettings(u unsupportedProxySettings) {
	const remedy = " Remove them, or keep these proxies on Consul client agents."
	reportNames(r.warn, u.extensions, "Config entries or proxies use Envoy extensions",
		"These are unsupported or invalid: Lictor applies only valid Lua, ext-authz and property-override extensions. "+
			"It denies traffic if another one is required or could restrict access."+remedy)
	reportNames(r.warn, u.rateLimits, "Config entries set RateLimits",
		"Lictor does not enforce them, and configures Envoy to deny all inbound mesh traffic to these services."+remedy)
}
