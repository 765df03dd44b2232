package agent

import (
	"strings"
	"testing"

	"github.com/miekg/dns"
)

func TestReloadAppliesDNSWeightsAndLocality(t *testing.T) {
	s := start(t, t.TempDir(), `locality { region = "eu" zone = "a" }`)
	s.put("/v1/agent/service/register", `{"ID": "local", "Name": "web", "Address": "10.0.0.1"}`)
	s.put("/v1/agent/service/register", `{"ID": "far", "Name": "web", "Address": "10.0.0.2", "Locality": {"Region": "us", "Zone": "b"},
		"Weights": {"Passing": 1, "Warning": 0}, "Check": {"TTL": "1h", "Status": "warning"}}`)
	addresses := func() string {
		var all []string
		for _, rr := range s.dig("web.service.consul.", dns.TypeA).Answer {
			all = append(all, dns.Field(rr, 1))
		}
		return strings.Join(all, " ")
	}
	s.eventually("by default, the distant instance with weight 0 is sometimes first", func() bool { return addresses() == "10.0.0.2 10.0.0.1" })

	for _, step := range []struct{ config, want string }{
		{`locality { region = "eu" zone = "a" } dns_config { prefer_locality = true }`, "10.0.0.1"},
		{`locality { region = "us" zone = "b" } dns_config { prefer_locality = true locality_min_instances = 3 use_weights = true }`, "10.0.0.1"},
	} {
		s.mustReload(step.config)
		for range 20 {
			if got := addresses(); got != step.want {
				t.Fatalf("%s: got %s, want %s", step.config, got, step.want)
			}
		}
	}
	s.eventually("the fallback is counted", func() bool {
		addresses()
		return strings.Contains(s.get("/v1/agent/metrics"), "dns.locality_fallbacks")
	})
}
