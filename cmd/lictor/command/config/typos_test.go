package config

import (
	"strings"
	"testing"

	"lictor/cmd/lictor/cli"
	"lictor/internal/mesh/configentry"
	"lictor/internal/test/kit/typos"
)

func TestTyposInConfigEntries(t *testing.T) {
	for _, clean := range []string{
		`{"Kind": "service-router", "Name": "web", "Routes": [
		  {"Match": {"HTTP": {"PathPrefix": "/admin", "Methods": ["GET", "PUT"]}},
		   "Destination": {"Service": "admin"}}]}`,
		`Kind = "service-router" Routes = [
		  { Match { HTTP { PathPrefix = "/admin", Methods = ["GET", "PUT"] } }
		    Destination { Service = "admin" } }] Name = "web"`,
		`{"Kind": "service-intentions", "Name": "db", "Sources": [{"Name": "*", "Action": "deny"},
		  {"Name": "web", "Permissions": [{"Action": "allow", "HTTP": {"PathExact": "/"}}]}]}`,
		`{"Kind": "service-resolver", "Name": "db", "Subsets": {"a": {"OnlyPassing": true}, "b": {}},
		  "Failover": {"*": {"Datacenters": ["dc2", "dc3"]}}}`,
		`{"Kind": "proxy-defaults", "Name": "global",
		  "Config": {"a": {"b": {"c": [true, 1]}, "d": {"e": null}}}}`,
	} {
		typos.Check(t, clean, func(text string) (*configentry.Entry, error) {
			return readEntry(&cli.Console{In: strings.NewReader(text)}, "-")
		})
	}
}
