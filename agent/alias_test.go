package agent

import (
	"strings"
	"testing"
)

// TestAliasOfServiceWithoutChecks follows services that come and go without any check changing, on this node and on
// another.
func TestAliasOfServiceWithoutChecks(t *testing.T) {
	for _, node := range []string{"", "other"} {
		t.Run("node "+node, func(t *testing.T) {
			noLeaks(t)
			s := start(t, t.TempDir())
			s.put("/v1/catalog/register", `{"Node": "other", "Address": "10.0.0.1"}`)
			s.put("/v1/agent/check/register", `{"ID": "alias", "Name": "alias", "AliasNode": "`+node+`", "AliasService": "web"}`)
			is := func(status string) func() bool {
				return func() bool { return strings.Contains(s.get("/v1/agent/checks"), `"Status":"`+status+`"`) }
			}
			s.eventually("a service that is not there is critical", is("critical"))
			for range 2 {
				if node == "" {
					s.put("/v1/agent/service/register", `{"Name": "web"}`)
				} else {
					s.put("/v1/catalog/register", `{"Node": "other", "Address": "10.0.0.1", "Service": {"ID": "web", "Service": "web"}}`)
				}
				s.eventually("the service is noticed", is("passing"))
				if node == "" {
					s.put("/v1/agent/service/deregister/web", "")
				} else {
					s.put("/v1/catalog/deregister", `{"Node": "other", "ServiceID": "web"}`)
				}
				s.eventually("that the service is gone is noticed", is("critical"))
			}
		})
	}
}

// The node of an alias is named by its identifier, as Consul documents it, or by its name.
func TestAliasOfANodeByItsIdentifier(t *testing.T) {
	noLeaks(t)
	s := start(t, t.TempDir())
	register := func(status string) {
		s.put("/v1/catalog/register", `{"Node": "other", "ID": "`+someID+`", "Address": "10.0.0.1", "Service": {"Service": "web"},
			"Check": {"Name": "up", "Status": "`+status+`", "ServiceID": "web"}}`)
	}
	register("critical")
	for _, node := range []string{"other", someID} {
		s.put("/v1/agent/check/register", `{"Name": "of `+node+`", "AliasNode": "`+node+`", "AliasService": "web"}`)
	}
	for _, status := range []string{"critical", "passing", "warning"} {
		register(status)
		s.eventually("both follow to "+status, func() bool { return strings.Count(s.get("/v1/agent/checks"), `"Status":"`+status+`"`) == 2 })
	}
	if got := strings.TrimSpace(s.get("/v1/health/node/" + someID)); got != "[]" {
		t.Errorf("/v1/health/node takes only a name, but for an ID it returns %s", got)
	}
}
