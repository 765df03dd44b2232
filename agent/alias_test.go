package agent

import (
	"strings"
	"testing"
)

// An alias check follows the registration and deregistration of a service without checks, on this node and on another.
func TestAliasOfServiceWithoutChecks(t *testing.T) {
	for _, node := range []string{"", "other"} {
		t.Run("node "+node, func(t *testing.T) {
			noLeaks(t)
			s := start(t, t.TempDir())
			s.put("/v1/catalog/register", `{"Node": "other", "Address": "10.0.0.1"}`)
			s.put("/v1/agent/check/register", `{"ID": "alias", "Name": "alias", "AliasNode": "`+node+`", "AliasService": "web"}`)
			hasStatus := func(status string) func() bool {
				return func() bool { return strings.Contains(s.get("/v1/agent/checks"), `"Status":"`+status+`"`) }
			}
			s.eventually("the alias of a missing service is critical", hasStatus("critical"))
			for range 2 {
				if node == "" {
					s.put("/v1/agent/service/register", `{"Name": "web"}`)
				} else {
					s.put("/v1/catalog/register", `{"Node": "other", "Address": "10.0.0.1", "Service": {"ID": "web", "Service": "web"}}`)
				}
				s.eventually("the alias passes after registration", hasStatus("passing"))
				if node == "" {
					s.put("/v1/agent/service/deregister/web", "")
				} else {
					s.put("/v1/catalog/deregister", `{"Node": "other", "ServiceID": "web"}`)
				}
				s.eventually("the alias is critical after deregistration", hasStatus("critical"))
			}
		})
	}
}

// AliasNode takes a node ID, as Consul documents, or a node name.
func TestAliasByNodeID(t *testing.T) {
	noLeaks(t)
	s := start(t, t.TempDir())
	register := func(status string) {
		s.put("/v1/catalog/register", `{"Node": "other", "ID": "`+unknownID+`", "Address": "10.0.0.1", "Service": {"Service": "web"},
			"Check": {"Name": "up", "Status": "`+status+`", "ServiceID": "web"}}`)
	}
	register("critical")
	for _, node := range []string{"other", unknownID} {
		s.put("/v1/agent/check/register", `{"Name": "of `+node+`", "AliasNode": "`+node+`", "AliasService": "web"}`)
	}
	for _, status := range []string{"critical", "passing", "warning"} {
		register(status)
		s.eventually("both aliases are "+status, func() bool { return strings.Count(s.get("/v1/agent/checks"), `"Status":"`+status+`"`) == 2 })
	}
}
