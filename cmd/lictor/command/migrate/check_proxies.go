package migrate

import (
	"encoding/json"
	"fmt"

	"lictor/internal/mesh/configentry"
)

// unsupportedProxySettings names the config entries and registrations with settings that make Lictor's proxies deny traffic.
type unsupportedProxySettings struct{ extensions, rateLimits []string }

func (u *unsupportedProxySettings) addService(row stateRow) {
	proxy, _ := row["Proxy"].(map[string]any)
	if extensions, _ := proxy["EnvoyExtensions"].([]any); len(extensions) > 0 {
		u.extensions = append(u.extensions, row.join("/", "Node", "ID"))
	}
}

func (u *unsupportedProxySettings) addConfigEntry(row stateRow) error {
	var entry struct {
		EnvoyExtensions []json.RawMessage
		RateLimits      configentry.RateLimits
	}
	name := row.join("/", "Kind", "Name")
	if err := json.Unmarshal([]byte(row.join("", "Text")), &entry); err != nil {
		return fmt.Errorf("decode %s: %w", name, err)
	}
	if len(entry.EnvoyExtensions) > 0 {
		u.extensions = append(u.extensions, name)
	}
	if limits := entry.RateLimits.InstanceLevel; limits.RequestsPerSecond > 0 || len(limits.Routes) > 0 {
		u.rateLimits = append(u.rateLimits, name)
	}
	return nil
}

// checkProxySettings only warns, because Consul clients keep applying these settings after the cutover.
func (r *checkReport) checkProxySettings(u unsupportedProxySettings) {
	const remedy = " Remove them, or keep these proxies on Consul client agents."
	reportNames(r.warn, u.extensions, "Config entries or proxies use Envoy extensions",
		"Lictor does not apply extensions, and denies traffic if one is required or could restrict access."+remedy)
	reportNames(r.warn, u.rateLimits, "Config entries set RateLimits",
		"Lictor does not enforce them, and configures Envoy to deny all inbound mesh traffic to these services."+remedy)
}
