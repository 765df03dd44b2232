//go:build e2e

package migration

import (
	"encoding/json"
	"fmt"
	"net/http"
	"reflect"
	"strings"
	"testing"

	"github.com/hashicorp/consul/api"

	"lictor/internal/test/kit/proccluster"
)

// TestClientOnConsulServers replaces one client, and then moves the servers while that client keeps running.
func TestClientOnConsulServers(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	old, clients := startConsul(c)
	consul, lictor := clients[0], clients[1] // the second uses auto_encrypt
	load := startLoad(c, clients)
	lictor.stop()
	lictor.start(c.lictor)
	load.awaitProgress()
	load.verify(lictor)
	checkEventAndExec(c, c.lictor, lictor, consul)
	writeThroughLictor(c, lictor)
	compareAnswers(c, lictor, consul)
	checkLictorOnlyFeatures(c, lictor)
	checkMesh(c, lictor)
	checkSnapshots(c, lictor)

	servers := c.newServers("new1")
	servers[0].start(c.lictor, "-await-restore")
	c.run(c.lictor, "migrate", "cutover", "-from="+httpAddrs(old), "-to="+httpAddrs(servers), "-stop-command=./stop")
	t.Log("longest pauses:", load.awaitProgress())
	load.verify(lictor)
	lictor.must("PUT", "/v1/kv/app/expiring?ttl=1h", "v")
}

// try calls the HTTP API with the management token.
func (a *agent) try(method, path, body string) (status int, response string) {
	r, err := a.Do(a.c.Context(), method, path, body)
	if r.Status == 0 {
		return 0, err.Error()
	}
	return r.Status, r.Body
}

func (a *agent) must(method, path, body string) string {
	a.c.Helper()
	status, response := a.try(method, path, body)
	if status != http.StatusOK {
		a.c.Fatalf("%s %s on %s: %d %s", method, path, a.Name, status, response)
	}
	return response
}

// await repeats a request until it succeeds with the text.
func (a *agent) await(method, path, body, text string) {
	a.c.Helper()
	proccluster.Eventually(a.c, fmt.Sprintf("%s on %s returns %q", path, a.Name, text), func() error {
		if status, response := a.try(method, path, body); status != http.StatusOK || !strings.Contains(response, text) {
			return fmt.Errorf("%d %.600s", status, response)
		}
		return nil
	})
}

func writeThroughLictor(c *cluster, a *agent) {
	for _, w := range [][3]string{
		{"PUT", "/v1/kv/fixed/a?flags=7", "value"},
		{"PUT", "/v1/kv/fixed/dir/empty", ""},
		{"PUT", "/v1/txn", `[{"KV": {"Verb": "cas", "Key": "fixed/b", "Value": "dg==", "Index": 0}}]`},
		{"PUT", "/v1/catalog/register", `{"Node": "ext", "Address": "10.0.0.9", "NodeMeta": {"rack": "r1"}, "Service": {"Service": "db", "Port": 5432, "Tags": ["main"]},
			"Check": {"CheckID": "db", "ServiceID": "db", "Status": "warning", "Definition": {"TCP": "10.0.0.9:5432", "Interval": "10s"}}}`},
		{"PUT", "/v1/config", `{"Kind": "proxy-defaults", "Name": "global", "Config": {"protocol": "http"}}`},
		{"PUT", "/v1/config", `{"Kind": "service-resolver", "Name": "db", "ConnectTimeout": "9s"}`},
		{"PUT", "/v1/config", `{"Kind": "service-defaults", "Name": "gone"}`},
		{"DELETE", "/v1/config/service-defaults/gone", ""},
		{"POST", "/v1/query", `{"Name": "dbq", "Service": {"Service": "db"}}`},
		{"PUT", "/v1/acl/role", `{"Name": "reader", "ServiceIdentities": [{"ServiceName": "db"}]}`},
	} {
		a.must(w[0], w[1], w[2])
	}
	var created struct{ ID string }
	c.check(json.Unmarshal([]byte(a.must("POST", "/v1/connect/intentions", `{"SourceName": "api", "DestinationName": "web", "Action": "allow"}`)), &created))
	a.must("GET", "/v1/connect/intentions/"+created.ID, "")
	const exact = "/v1/connect/intentions/exact?source=a&destination=b"
	for _, action := range []string{"allow", "deny"} {
		a.must("PUT", exact, `{"Action": "`+action+`"}`)
		a.await("GET", exact, "", `"Action":"`+action+`"`)
	}
	a.must("DELETE", exact, "")
	if status, text := a.try("GET", exact, ""); status != http.StatusNotFound {
		c.Errorf("a deleted intention: %d %s", status, text)
	}
	a.await("GET", "/v1/acl/policy/name/global-management", "", `"Rules"`)
}

// checkSnapshots repeats each request, because Consul 1.7.3 resets some snapshot connections, also those between its own servers.
func checkSnapshots(c *cluster, a *agent) {
	for _, args := range [][]string{
		{"snapshot", "save", "-http-addr=" + a.Addr("http"), "through-lictor.snap"},
		{"snapshot", "save", "-http-addr=" + a.Addr("http"), "-format=consul", "exported.snap"},
		{"migrate", "check", "-http-addr=" + a.Addr("http"), "-config-file=" + a.configFile()},
	} {
		proccluster.Eventually(c, strings.Join(args, " ")+" succeeds", func() error {
			_, err := c.command(c.lictor, args...).Run()
			return err
		})
	}
	c.run(c.consul, "snapshot", "inspect", "through-lictor.snap")
	c.run(c.consul, "snapshot", "inspect", "exported.snap")
}

// compareAnswers requires that Lictor's answers have everything that Consul's have. They may have fields of later versions.
func compareAnswers(c *cluster, lictor, consul *agent) {
	for path := range strings.FieldsSeq(`kv/fixed/a kv/fixed?recurse kv/fixed/?keys&separator=/ catalog/datacenters catalog/nodes?node-meta=rack:r1
		catalog/services catalog/service/db?tag=main catalog/node/ext health/service/db health/service/db?passing health/service/web health/node/ext
		health/checks/db health/state/warning session/list status/leader config/proxy-defaults config/service-resolver/db config/service-defaults
		discovery-chain/db connect/intentions connect/intentions/match?by=destination&name=web connect/intentions/check?source=api&destination=web
		connect/ca/roots query query/dbq/execute query/dbq/explain acl/roles acl/policies acl/token/self operator/autopilot/configuration`) {
		var got, want any
		c.check(json.Unmarshal([]byte(lictor.must("GET", "/v1/"+path, "")), &got))
		c.check(json.Unmarshal([]byte(consul.must("GET", "/v1/"+path, "")), &want))
		if missing := missingFrom(got, want, path); missing != "" {
			c.Errorf("%s\nLictor: %v\nConsul: %v", missing, got, want)
		}
	}
}

// missingFrom describes the first value of want that got lacks. Zero values may be absent.
func missingFrom(got, want any, path string) string {
	switch want := want.(type) {
	case nil:
		return ""
	case object:
		fields, _ := got.(object)
		for name, value := range want {
			if name == "Index" { // of a prepared query's result: Lictor never reports index 0
				continue
			}
			if missing := missingFrom(fields[name], value, path+"."+name); missing != "" {
				return missing
			}
		}
		return ""
	case []any:
		list, _ := got.([]any)
		if len(list) != len(want) {
			break
		}
		for i := range want {
			if missing := missingFrom(list[i], want[i], fmt.Sprintf("%s[%d]", path, i)); missing != "" {
				return missing
			}
		}
		return ""
	default:
		if got == want || got == nil && reflect.ValueOf(want).IsZero() {
			return ""
		}
	}
	return fmt.Sprintf("%s is %v, want %v", path, got, want)
}

func checkLictorOnlyFeatures(c *cluster, a *agent) {
	for _, r := range [][3]string{
		{"PUT", "/v1/kv/app/expiring?ttl=1h", "v"},
		{"PUT", "/v1/txn", `[{"KV": {"Verb": "set", "Key": "app/expiring", "TTL": "1h"}}]`},
		{"PUT", "/v1/catalog/register", `{"Node": "ext", "Address": "10.0.0.9", "Service": {"Service": "multi", "Ports": [{"Name": "a", "Port": 1, "Default": true}]}}`},
		{"PUT", "/v1/catalog/maintenance/ext?enable=true", ""},
		{"GET", "/v1/health/history", ""},
		{"GET", "/v1/operator/top", ""},
	} {
		if status, text := a.try(r[0], r[1], r[2]); status != http.StatusNotImplemented || !strings.Contains(text, "needs Lictor servers") {
			c.Errorf("%s %s: %d %s", r[0], r[1], status, text)
		}
	}
	if status, _ := a.try("GET", "/v1/kv/app/expiring", ""); status != http.StatusNotFound {
		c.Errorf("a key was stored without its TTL: status %d", status)
	}
}

func checkMesh(c *cluster, a *agent) {
	leaf, _, err := a.app.Agent().ConnectCALeaf("web", nil)
	c.check(err)
	if _, _, err := a.app.Agent().ConnectCALeaf("db", nil); err == nil || !strings.Contains(err.Error(), "403") {
		c.Errorf("a certificate for another service: %v", err)
	}
	for source, want := range map[string]bool{"api": true, "other": false} {
		uri := strings.TrimSuffix(leaf.ServiceURI, "web") + source
		verdict, err := a.app.Agent().ConnectAuthorize(&api.AgentAuthorizeParams{Target: "web", ClientCertURI: uri, ClientCertSerial: leaf.SerialNumber})
		if err != nil || verdict.Authorized != want {
			c.Errorf("a connection from %s: %+v, %v", source, verdict, err)
		}
	}
	a.must("PUT", "/v1/agent/service/register", `{"Name": "api", "Port": 1, "Connect": {"SidecarService": {"Proxy": {"Upstreams": [{"DestinationName": "db", "LocalBindPort": 2}]}}}}`)
	a.await("GET", "/v1/agent/service/api-sidecar-proxy", "", `"protocol":"http"`) // from proxy-defaults
	a.await("GET", "/v1/health/connect/api", "", "api-sidecar-proxy")
}
