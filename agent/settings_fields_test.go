package agent

import (
	"testing"

	"lictor/agent/config"
	"lictor/catalog"
	"lictor/internal/test/kit/fieldcheck"
)

func TestEveryFieldOfDNSConfigReachesTheServer(t *testing.T) {
	const ignored = "accepted only for compatibility"
	fieldcheck.Conversion[config.DNSConfig]{
		Opaque:  true,
		Values:  map[string]any{"RecursorStrategy": "random"},
		Dropped: map[string]string{"UseCache": ignored, "CacheMaxAge": ignored, "PreferNamespace": ignored},
		Convert: func(d *config.DNSConfig) any {
			var c config.Config
			c.DNS.Config, c.Node.Locality = *d, &catalog.Locality{Region: "eu", Zone: "a"}
			return dnsSettings(nil, &c)
		},
	}.Run(t)
}
