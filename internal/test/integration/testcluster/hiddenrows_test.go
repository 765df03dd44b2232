package testcluster

import (
	"encoding/json"
	"fmt"
	"net/url"
	"regexp"
	"strings"
	"testing"
	"time"
)

const filteredHeader = "X-Consul-Results-Filtered-By-Acls"

// hidingRules allow every read, except of the nodes and services whose names start with "hidden".
const hidingRules = `
	operator = "read"
	node_prefix "" { policy = "read" }
	node_prefix "hidden" { policy = "deny" }
	session_prefix "" { policy = "read" }
	session_prefix "hidden" { policy = "deny" }
	service_prefix "" { policy = "read" }
	service_prefix "hidden" { policy = "deny" }
	service "app" { policy = "write" }`

func (c *Cluster) tokenWith(rules string) string {
	c.Helper()
	c.Eventually("ACLs are ready", func() bool { return c.Leader().Request("GET", "/v1/acl/tokens", "").OK() })
	var policy struct{ ID string }
	var token struct{ SecretID string }
	body := fmt.Sprintf(`{"Name": "p%d", "Rules": %q}`, time.Now().UnixNano(), rules)
	if err := json.Unmarshal([]byte(c.atLeader("PUT", "/v1/acl/policy", body)), &policy); err != nil {
		c.Fatal(err)
	}
	if err := json.Unmarshal([]byte(c.atLeader("PUT", "/v1/acl/token", `{"Policies": [{"ID": "`+policy.ID+`"}]}`)), &token); err != nil {
		c.Fatal(err)
	}
	c.Sleep(time.Second)
	return token.SecretID
}

// registerLabeled registers an instance with a check. Its tag and the node's rack are the label. extra holds service fields.
func (c *Cluster) registerLabeled(node, service, label, extra string) {
	c.Helper()
	rack := "open"
	if strings.HasPrefix(node, "hidden") {
		rack = label
	}
	c.atLeader("PUT", "/v1/catalog/register", fmt.Sprintf(`{"Node": %[1]q, "Address": "10.9.9.9", "NodeMeta": {"rack": %[5]q},
		"Service": {"Service": %[2]q, "Port": 80, "Tags": [%[3]q] %[4]s},
		"Check": {"CheckID": %[2]q, "Name": %[2]q, "ServiceID": %[2]q, "Status": "passing", "Output": %[3]q}}`, node, service, label, extra, rack))
}

func sidecarOf(service, mode, upstream string) string {
	return fmt.Sprintf(`, "Kind": "connect-proxy", "Proxy": {"DestinationServiceName": %q, "Mode": %q,
		"Upstreams": [{"DestinationName": %q, "LocalBindPort": 9000}]}`, service, mode, upstream)
}

func (c *Cluster) setCoordinate(node string, x float64) {
	c.Helper()
	c.atLeader("PUT", "/v1/coordinate/update", fmt.Sprintf(`{"Node": %q, "Coord": {"Vec": [%g, 0, 0, 0, 0, 0, 0, 0], "Height": 0.00001}}`, node, x))
}

// registerHidden writes rows that hidingRules hide: on a hidden node, and of a hidden service on a readable node.
func (c *Cluster) registerHidden(label string) {
	c.registerLabeled("hidden-node", "web", label, "")
	c.registerLabeled("hidden-node", "payroll", label, "")
	c.registerLabeled("hidden-node", "payroll-proxy", label, sidecarOf("payroll", "transparent", "web"))
	c.registerLabeled("hidden-node", "web-proxy", label, sidecarOf("web", "direct", "db"))
	c.registerLabeled("hidden-node", "db-proxy", label, sidecarOf("db", "direct", "web"))
	c.registerLabeled("n1", "hidden-service", label, "")
}

// listPaths returns the catalog lists, each with every parameter that selects or sorts rows.
func listPaths() (paths []string) {
	selectors := []string{"", "tag=secret", "node-meta=rack:secret", "near=hidden-node"}
	for path, filter := range map[string]string{
		"catalog/nodes?":                                        `Meta.rack == secret`,
		"catalog/services?":                                     `NodeMeta.rack == secret or secret in ServiceTags`,
		"catalog/service/web?":                                  `secret in ServiceTags`,
		"catalog/service/hidden-service?":                       `secret in ServiceTags`,
		"catalog/connect/web?":                                  `secret in ServiceTags`,
		"catalog/node/n1?":                                      `secret in Tags`,
		"catalog/node/hidden-node?":                             `secret in Tags`,
		"catalog/node-services/n1?":                             `secret in Tags`,
		"catalog/node-services/hidden-node?":                    `secret in Tags`,
		"catalog/gateway-services/in?":                          "",
		"catalog/gateway-services/out?":                         "",
		"health/service/web?":                                   `secret in Service.Tags`,
		"health/connect/web?":                                   `secret in Service.Tags`,
		"health/checks/web?":                                    `Output == secret`,
		"health/node/n1?":                                       `Output == secret`,
		"health/node/hidden-node?":                              `Output == secret`,
		"health/state/any?":                                     `Output == secret`,
		"internal/ui/nodes?":                                    `Meta.rack == secret`,
		"internal/ui/node/n1?":                                  "",
		"internal/ui/node/hidden-node?":                         "",
		"internal/ui/services?":                                 `secret in Service.Tags`,
		"internal/ui/catalog-overview?":                         "",
		"internal/ui/service-topology/web?kind=&":               "",
		"internal/ui/service-topology/db?kind=&":                "",
		"internal/ui/service-topology/in?kind=ingress-gateway&": "",
		"internal/ui/gateway-services-nodes/in?":                "",
		"internal/ui/gateway-services-nodes/out?":               "",
		"internal/ui/gateway-intentions/out?":                   "",
		"coordinate/node/hidden-node?":                          "",
		"session/list?":                                         "",
		"session/node/hidden-node?":                             "",
		"query/web/execute?near=hidden-node&":                   "",
	} {
		for _, selector := range append(selectors, "filter="+url.QueryEscape(filter)) {
			paths = append(paths, "/v1/"+path+selector, "/v1/"+path+selector+"&peer=far")
		}
	}
	for _, path := range []string{"nodes/page?", "services/page?", "service/web?list=instances&", "service/web?list=proxies&", "service/web?list=tags&",
		"catalog-overview?totals&"} {
		paths = append(paths, "/v1/internal/ui/"+path, "/v1/internal/ui/"+path+"search=secret")
	}
	return paths
}

// requestWithN1First reads a list. It repeats a prepared query, whose instances are shuffled, until the node n1 comes first. That never
// happens if the query sorts by the distance from hidden-node, which is nearer to n2.
func (n *Node) requestWithN1First(path string) Response {
	response := n.Request("GET", path, "")
	for tries := 1; strings.HasPrefix(path, "/v1/query/") && tries < 64; tries++ {
		if strings.Contains(response.Body, `"Nodes":[{"Node":{"ID":"","Node":"n1"`) {
			break
		}
		response = n.Request("GET", path, "")
	}
	return response
}

// Adding hidden rows changes no body, and changing their content does not even change the "filtered by ACLs" header.
func TestHiddenRowsDoNotShowInAnyList(t *testing.T) {
	t.Parallel()
	Run(t, 1, 1, aclDenyConfig+"\nports { grpc_tls = 8503 }", func(c *Cluster) {
		far := c.otherCluster(1, 1)
		defer far.stopAgents()
		token := c.tokenWith(hidingRules)
		peerClusters(c, far)
		far.atLeader("PUT", "/v1/config", `{"Kind": "exported-services", "Name": "default", "Services": [{"Name": "*", "Consumers": [{"Peer": "far"}]}]}`)
		for _, cluster := range []*Cluster{c, far} {
			cluster.registerLabeled("n1", "web", "open", "")
			cluster.registerLabeled("n2", "web", "open", "")
			cluster.registerLabeled("n2", "db", "open", "")
		}
		c.registerLabeled("n1", "web-proxy", "open", sidecarOf("web", "transparent", "other"))
		c.registerLabeled("n2", "db-proxy", "open", sidecarOf("db", "direct", "other"))
		c.registerLabeled("n2", "out", "open", `, "Kind": "terminating-gateway"`)
		c.setCoordinate("n1", 1)
		c.setCoordinate("n2", 2)
		c.atLeader("POST", "/v1/query", `{"Name": "web", "Service": {"Service": "web"}}`)
		for _, entry := range []string{
			`{"Kind": "proxy-defaults", "Name": "global", "Config": {"protocol": "http"}}`,
			`{"Kind": "terminating-gateway", "Name": "out", "Services": [{"Name": "*"}]}`,
			`{"Kind": "ingress-gateway", "Name": "in", "Listeners": [{"Port": 80, "Protocol": "http", "Services": [{"Name": "*"}]}]}`,
			`{"Kind": "service-intentions", "Name": "payroll", "Sources": [{"Name": "web", "Action": "allow"}]}`,
		} {
			c.atLeader("PUT", "/v1/config", entry)
		}
		readAll := func() map[string]Response {
			c.Sleep(time.Minute) // for the peering stream and the coordinate batch
			responses := map[string]Response{}
			for _, n := range c.Running() {
				for _, path := range listPaths() {
					responses[n.Name+path] = n.requestWithN1First(path + "&token=" + token)
				}
			}
			return responses
		}
		before := readAll()
		for _, path := range []string{"/v1/catalog/services?", "/v1/catalog/services?&peer=far", "/v1/internal/ui/catalog-overview?"} {
			if body := before["c1"+path].Body; !strings.Contains(body, `"web"`) {
				t.Fatalf("%s does not list web: %s", path, body)
			}
		}

		c.registerHidden("other")
		far.registerHidden("other")
		c.setCoordinate("hidden-node", 3)
		c.atLeader("PUT", "/v1/session/create", `{"Node": "hidden-node", "NodeChecks": []}`)
		added := readAll()
		c.registerHidden("secret")
		far.registerHidden("secret")
		changed := readAll()
		if body := c.Leader().Get("/v1/catalog/services?peer=far"); !strings.Contains(body, `"hidden-service":["secret"]`) {
			t.Fatalf("the hidden rows were not imported: %s", body)
		}

		indexesAndFlags := regexp.MustCompile(`Index":\d+|FilteredByACLs":\w+`)
		body := func(text string) string { return indexesAndFlags.ReplaceAllString(text, "") }
		for path, want := range before {
			for _, got := range []Response{added[path], changed[path]} {
				if got.Status != want.Status || body(got.Body) != body(want.Body) {
					t.Errorf("%s depends on hidden rows:\n got %d %s\nwant %d %s", path, got.Status, got.Body, want.Status, want.Body)
					break
				}
			}
			if added[path].Header.Get(filteredHeader) != changed[path].Header.Get(filteredHeader) {
				t.Errorf("%s: %s depends on the content of hidden rows", path, filteredHeader)
			}
		}
	})
}

func TestServiceListFollowsNodeRules(t *testing.T) {
	t.Parallel()
	Run(t, 1, 1, aclDenyConfig, func(c *Cluster) {
		path := "/v1/catalog/services?token=" + c.tokenWith(`service_prefix "" { policy = "read" } node "n1" { policy = "read" }`)
		c.registerLabeled("n1", "web", "open", "")
		c.registerHidden("secret")
		for _, n := range c.Running() {
			const want = `{"hidden-service":["secret"],"web":["open"]}`
			first := n.Request("GET", path, "")
			if strings.TrimSpace(first.Body) != want || first.Header.Get(filteredHeader) != "true" {
				t.Fatalf("%s: got %s with %v, want %s", n.Name, first.Body, first.Header, want)
			}
			woken := make(chan Response)
			go func() { woken <- n.Request("GET", path+"&wait=20s&index="+first.Header.Get("X-Consul-Index"), "") }()
			c.Sleep(time.Second)
			c.registerLabeled("hidden-node", "web", "new-"+n.Name, "")
			c.Sleep(time.Second)
			start := time.Now()
			c.registerLabeled("n1", "payroll", "secret", "") // leaves the names and tags of all instances as they are
			if a := <-woken; !strings.Contains(a.Body, `"payroll":["secret"],"web":["open"]`) || time.Since(start) > time.Second {
				t.Errorf("%s: got %s after %s", n.Name, a.Body, time.Since(start))
			}
			c.atLeader("PUT", "/v1/catalog/deregister", `{"Node": "n1", "ServiceID": "payroll"}`)
		}
	})
}

func TestAgentHealthListsNodeChecksOnlyWithNodeRead(t *testing.T) {
	t.Parallel()
	Run(t, 1, 0, aclDenyConfig, func(c *Cluster) {
		token := c.tokenWith(`service "web" { policy = "read" }`)
		c.atLeader("PUT", "/v1/agent/service/register", `{"Name": "web"}`)
		c.atLeader("PUT", "/v1/agent/check/register", `{"Name": "disk", "TTL": "1h"}`)
		for _, path := range []string{"/v1/agent/health/service/id/web", "/v1/agent/health/service/name/web"} {
			if a := c.Leader().Request("GET", path+"?token="+token, ""); a.Status != 503 || strings.Contains(a.Body, "disk") {
				t.Errorf("%s: got %d %s, want 503 without the node check", path, a.Status, a.Body)
			}
			if body := c.Leader().Get(path); !strings.Contains(body, "disk") {
				t.Errorf("%s with node:read: %s", path, body)
			}
		}
	})
}
