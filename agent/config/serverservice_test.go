package config

import (
	"strings"
	"testing"
)

func TestServiceWithTheServersOwnIDIsRenamed(t *testing.T) {
	const server, ui = `server = true `, `service { name = "consul" port = 8500 } `
	for text, want := range map[string]string{ // services, and ID=SERVICE_ID>ALIAS_SERVICE for each check
		ui:          "consul",
		server + ui: "consul-8500",
		server + `service { name = "ui" id = "Consul" port = 80 }`:                            "Consul-80",
		server + `service { name = "consul" id = "consul-ui" }`:                               "consul-ui",
		server + ui + `service { name = "consul-8500" }`:                                      "consul-8500-8500 consul-8500",
		server + `service { name = "consul" port = 8500 check { ttl = "1m" } }`:               "consul-8500 service:consul=consul-8500>",
		server + ui + `check { name = "c" service_id = "consul" ttl = "1m" }`:                 "consul-8500 c=consul-8500>",
		server + ui + `check { name = "c" alias_service = "consul" }`:                         "consul-8500 c=>consul-8500",
		server + ui + `check { name = "c" alias_service = "consul" alias_node = "other-n2" }`: "consul-8500 c=>consul",
	} {
		l, err := loadText(t, "a.hcl", text+` data_dir = "/x"`)
		if err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, s := range l.Config.Checks.Services {
			got = append(got, s.ID)
		}
		for _, d := range l.Config.Checks.definedChecks() {
			got = append(got, d.id+"="+d.serviceID+">"+d.definition.AliasService)
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%s: got %q, want %s", text, got, want)
		}
	}
}
