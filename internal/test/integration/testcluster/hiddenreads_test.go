package testcluster

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"lictor/httpapi"
	"lictor/internal/foundation/problem"
)

// newReader returns the accessor and the secret of a token with one policy.
func (n *Node) newReader(name, rules string) (accessor, secret string) {
	n.mustPut("/v1/acl/policy", fmt.Sprintf(`{"Name": %q, "Rules": %q}`, name, rules))
	token := n.mustPut("/v1/acl/token", fmt.Sprintf(`{"Policies": [{"Name": %q}]}`, name))
	return token["AccessorID"].(string), token["SecretID"].(string)
}

// hiddenReadsAfter sends a request with a token, and returns the problems that it has caused.
func (n *Node) hiddenReadsAfter(request, secret string) []problem.Problem {
	n.Problems.Forget(problem.ReadHiddenByACLs)
	path, body, isPut := strings.Cut(request, " ")
	method, separator := "GET", "?"
	if isPut {
		method = "PUT"
	}
	if strings.Contains(path, "?") {
		separator = "&"
	}
	n.requestWithin(time.Second, method, path+separator+"token="+secret, body)
	n.cluster.Sleep(2 * time.Second)
	return slices.DeleteFunc(n.Problems.List(), func(p problem.Problem) bool { return p.Code != problem.ReadHiddenByACLs })
}

// filteredRoutes returns the routes that filter by ACLs, apart from the web UI's, which tells its visitor itself.
func filteredRoutes() (paths []string) {
	for _, e := range httpapi.Endpoints() {
		for _, op := range e.Operations["GET"] {
			if strings.HasPrefix(op.Permission, "Filtered") && !strings.HasPrefix(e.Path, "/v1/internal/ui/") {
				paths = append(paths, e.Path)
			}
		}
	}
	return paths
}

func TestReadsThatACLsEmptyAreReported(t *testing.T) {
	t.Parallel()
	exempt := map[string]string{
		"/v1/kv-search/":                               "it does not match hidden keys",
		"/v1/kv-history/settings":                      "its result does not say whether ACLs hid a row",
		"/v1/kv-history/deleted/":                      "its result does not say whether ACLs hid a row",
		"/v1/kv-history/plan/":                         "its result does not say whether ACLs hid a row",
		"/v1/operator/cluster/targets":                 "it denies a token that may read no agent",
		"/v1/health/ingress/":                          "it shares the handler of /v1/health/service/",
		"/v1/internal/federation-states/mesh-gateways": "it lists the datacenters even if their gateways are hidden",
	}
	Run(t, 1, 1, aclDenyConfig, func(c *Cluster) {
		n := c.Node("c1")
		n.Put("app/color", "red")
		n.putOK("/v1/agent/service/register", `{"Name": "web", "Port": 80, "Connect": {"Native": true}, "Check": {"TTL": "1h", "Status": "passing"}}`)
		n.putOK("/v1/config", `{"Kind": "service-intentions", "Name": "web", "Sources": [{"Name": "db", "Action": "allow"}]}`)
		n.putOK("/v1/event/fire/deploy", "")
		var created struct{ ID string }
		if err := json.Unmarshal([]byte(n.Request("POST", "/v1/query", `{"Name": "near", "Service": {"Service": "web"}}`).Body), &created); err != nil {
			c.Fatalf("create a prepared query: %v", err)
		}
		query := created.ID
		session := n.mustPut("/v1/session/create", "{}")["ID"].(string)
		accessor, secret := n.newReader("other", `key "app/" { policy = "read" }`)
		_, withoutNodes := n.newReader("web", `service "web" { policy = "read" }`)
		c.Sleep(time.Minute) // for coordinates
		requests := []string{
			"/v1/kv/app/?recurse", "/v1/kv/app/?keys", "/v1/kv-list/app/", `/v1/txn [{"KV": {"Verb": "get-tree", "Key": "app/"}}]`,
			"/v1/session/info/" + session, "/v1/session/list", "/v1/session/node/c1", "/v1/watch?service=web",
			"/v1/catalog/nodes", "/v1/catalog/services", "/v1/catalog/service/web", "/v1/catalog/node/c1",
			"/v1/catalog/node-services/c1", "/v1/health/service/web?passing", "/v1/health/service/web?cached",
			"/v1/health/checks/web", "/v1/health/node/c1", "/v1/health/state/any", "/v1/health/history?service=web",
			"/v1/agent/services", "/v1/agent/checks", "/v1/agent/members", "/v1/event/list", "/v1/coordinate/nodes",
			"/v1/query", "/v1/query/" + query + "/execute", "/v1/config/service-intentions", "/v1/connect/intentions",
		}
		meshRequests := []string{"/v1/catalog/connect/web", "/v1/health/connect/web"} // without service:read, they look for no instance
		for _, request := range meshRequests {
			if got := n.hiddenReadsAfter(request, withoutNodes); len(got) != 1 {
				c.Errorf("%s: got %+v", request, got)
			}
		}
		for _, route := range filteredRoutes() {
			if exempt[route] == "" && !slices.ContainsFunc(slices.Concat(requests, meshRequests), func(request string) bool { return strings.HasPrefix(request, route) }) {
				c.Errorf("%s filters by ACLs, and needs a request or an exemption", route)
			}
		}
		for _, agent := range c.Running() {
			for _, request := range requests {
				if agent != n && (strings.HasPrefix(request, "/v1/agent/services") || strings.HasPrefix(request, "/v1/agent/checks")) {
					continue
				}
				got := agent.hiddenReadsAfter(request, secret)
				if len(got) != 1 || !strings.Contains(got[0].Subject, accessor) || got[0].NeedsAction {
					c.Errorf("%s on %s: got %+v", request, agent.Name, got)
				}
				for _, private := range []string{secret, session, query, "color"} {
					if strings.Contains(fmt.Sprint(got), private) {
						c.Errorf("%s on %s: the report reveals %s", request, agent.Name, private)
					}
				}
				if got := agent.hiddenReadsAfter(request, managementToken); len(got) > 0 {
					c.Errorf("%s on %s, with all permissions: got %+v", request, agent.Name, got)
				}
			}
		}
		if got := n.hiddenReadsAfter("/v1/health/service/web", "anonymous"); len(got) != 1 || !strings.Contains(got[0].Error, "GET /v1/health/service/web") {
			c.Errorf("without a token: got %+v", got)
		}
		c.Sleep(11 * time.Minute)
		c.wantNoProblems()
	})
}

func TestNarrowTokenCausesNoHiddenRead(t *testing.T) {
	t.Parallel()
	Run(t, 1, 0, aclDenyConfig, func(c *Cluster) {
		n := c.Leader()
		for _, name := range []string{"web", "db"} {
			n.Put(name+"/color", "red")
			n.putOK("/v1/agent/service/register", `{"Name": "`+name+`"}`)
		}
		_, secret := n.newReader("web", `key_prefix "web/" { policy = "read" } service "web" { policy = "read" } node_prefix "" { policy = "read" }`)
		for _, request := range []string{
			"/v1/kv/?recurse", "/v1/kv/?keys", "/v1/kv/web/none/?recurse", "/v1/kv/?recurse&filter=Flags==1", "/v1/health/service/none",
			"/v1/catalog/services", "/v1/catalog/services?filter=ServiceName==none", "/v1/catalog/node/s1", "/v1/catalog/node/none",
			"/v1/agent/services", "/v1/agent/services?filter=Service==none",
		} {
			if got := n.hiddenReadsAfter(request, secret); len(got) > 0 {
				c.Errorf("%s: got %+v", request, got)
			}
		}
	})
}

func TestRegistrationWithADeletedTokenIsListed(t *testing.T) {
	t.Parallel()
	Run(t, 1, 1, aclDenyConfig, func(c *Cluster) {
		n := c.Node("c1")
		accessor, secret := n.newReader("web", `service "web" { policy = "write" }`)
		n.putOK("/v1/agent/service/register?token="+secret, `{"ID": "web1", "Name": "web", "Check": {"TTL": "1h"}}`)
		n.putOK("/v1/agent/service/register", `{"ID": "web2", "Name": "web"}`)
		faults := func() (faults []httpapi.TokenFault) {
			if err := json.Unmarshal([]byte(n.Get("/v1/agent/problems?tokens=web")), &faults); err != nil {
				c.Fatalf("list the faults: %v", err)
			}
			return faults
		}
		if got := faults(); len(got) > 0 {
			c.Errorf("with valid tokens: got %+v", got)
		}
		n.Request("DELETE", "/v1/acl/token/"+accessor, "")
		c.Sleep(time.Minute)
		if got := faults(); len(got) != 1 || got[0].ServiceID != "web1" || !strings.Contains(got[0].Error, "ACL not found") {
			c.Errorf("with a deleted token: got %+v", got)
		}
	})
}

func TestTokenFaultsOmitUnreadableSidecars(t *testing.T) {
	t.Parallel()
	Run(t, 1, 0, aclDenyConfig, func(c *Cluster) {
		n := c.Leader()
		accessor, secret := n.newReader("writer", `service_prefix "" { policy = "write" }`)
		n.putOK("/v1/agent/service/register?token="+secret, `{"Name": "web", "Port": 80, "Connect": {"SidecarService": {}}}`)
		n.Request("DELETE", "/v1/acl/token/"+accessor, "")
		for name, want := range map[string]struct {
			rule string
			ids  []string
		}{
			"exact":  {`service "web"`, []string{"web"}},
			"prefix": {`service_prefix "web"`, []string{"web", "web-sidecar-proxy"}},
		} {
			_, reader := n.newReader(name, want.rule+` { policy = "read" } agent_prefix "" { policy = "read" }`)
			var faults []httpapi.TokenFault
			if err := json.Unmarshal([]byte(n.Get("/v1/agent/problems?tokens=web&token="+reader)), &faults); err != nil {
				c.Fatalf("list the faults: %v", err)
			}
			var got []string
			for _, f := range faults {
				got = append(got, f.ServiceID)
			}
			if !slices.Equal(got, want.ids) {
				c.Errorf("with %s: got %v, want %v", want.rule, got, want.ids)
			}
		}
	})
}
