package testcluster

import (
	"cmp"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"lictor/catalog"
	"lictor/health/external"
)

const (
	externalConfig = `external_checks { enabled = true allowed_cidrs = ["192.0.2.0/24"] } `
	targetAddress  = "192.0.2.7:80"
)

// A checkTarget is an HTTP server on the fake network.
type checkTarget struct {
	*http.Server
	mu       sync.Mutex
	status   int
	body     string // "" means one that changes with every request
	requests int
	callers  map[string]map[string]int // requests by path and host
}

func (c *Cluster) startCheckTarget() *checkTarget {
	address := netip.MustParseAddrPort(targetAddress)
	l, err := c.Net.Host(address.Addr().String()).Listen(address)
	if err != nil {
		c.Fatal(err)
	}
	target := &checkTarget{status: http.StatusOK, callers: map[string]map[string]int{}}
	target.Server = &http.Server{Handler: target}
	go target.Serve(l)
	return target
}

func (t *checkTarget) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	t.mu.Lock()
	defer t.mu.Unlock()
	host, _, _ := net.SplitHostPort(r.RemoteAddr)
	if t.callers[r.URL.Path] == nil {
		t.callers[r.URL.Path] = map[string]int{}
	}
	t.callers[r.URL.Path][host]++
	t.requests++
	w.WriteHeader(t.status)
	fmt.Fprint(w, cmp.Or(t.body, fmt.Sprint("request ", t.requests)))
}

func (t *checkTarget) setStatus(status int) { t.setResponse(status, "") }

func (t *checkTarget) setResponse(status int, body string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.status, t.body = status, body
}

// takeCallers returns the requests since the last call.
func (t *checkTarget) takeCallers() map[string]map[string]int {
	t.mu.Lock()
	defer t.mu.Unlock()
	callers := t.callers
	t.callers = map[string]map[string]int{}
	return callers
}

// registerExternal registers an instance of "db" on its own external node.
func (n *Node) registerExternal(node, definition string) {
	n.cluster.Helper()
	n.putOK("/v1/catalog/register", fmt.Sprintf(`{"Node": %q, "Address": "192.0.2.7", "NodeMeta": {"external-node": "true"},
		"Service": {"Service": "db"}, "Check": {"CheckID": "db", "ServiceID": "db", "Status": "passing", "Definition": {%s}}}`, node, definition))
}

func (c *Cluster) checksOf(service string) []catalog.Check {
	c.Helper()
	return decodeJSON[[]catalog.Check](c, c.Leader().Get("/v1/health/checks/"+service))
}

// allChecks reports whether a service has count checks, all with this status.
func (c *Cluster) allChecks(service, status string, count int) bool {
	c.Helper()
	checks := c.checksOf(service)
	return len(checks) == count && !slices.ContainsFunc(checks, func(check catalog.Check) bool { return check.Status != status })
}

// checksIndex returns the index of the last change to any check.
func (c *Cluster) checksIndex() uint64 {
	return decodeJSON[uint64](c, c.Leader().Request("GET", "/v1/health/state/any", "").Header.Get("X-Consul-Index"))
}

func TestExternalChecksSpreadAndMove(t *testing.T) {
	t.Parallel()
	Run(t, 3, 0, externalConfig, func(c *Cluster) {
		target := c.startCheckTarget()
		defer target.Close()
		const count = 45
		for i := range count {
			c.Leader().registerExternal(fmt.Sprint("db", i), fmt.Sprintf(`"HTTP": "http://%s/%d", "Interval": "10s"`, targetAddress, i))
		}
		c.Sleep(15 * time.Second)
		target.takeCallers()
		index := c.checksIndex()
		c.Sleep(30 * time.Second)
		servers := map[string]int{}
		callers := target.takeCallers()
		for path, hosts := range callers {
			if len(hosts) != 1 {
				t.Errorf("%s is checked by %v", path, hosts)
			}
			maps.Copy(servers, hosts)
		}
		if len(callers) != count || len(servers) != 3 {
			t.Errorf("%d checks ran on %d servers", len(callers), len(servers))
		}
		if now := c.checksIndex(); now != index {
			t.Errorf("results without a new status moved the index from %d to %d", index, now)
		}
		status := decodeJSON[external.Status](c, c.Follower().Get("/v1/operator/server-checks"))
		if s := status.Servers; status.Checks != count || len(s) != 3 || s[0].Checks+s[1].Checks+s[2].Checks != count {
			t.Errorf("status: %+v", status)
		}

		for _, round := range []struct {
			victim func() *Node
			code   int
			want   string
		}{{c.Follower, 500, catalog.Critical}, {c.Leader, 200, catalog.Passing}} {
			victim := round.victim()
			victim.Kill()
			target.setStatus(round.code)
			c.Sleep(15 * time.Second)
			if !c.allChecks("db", round.want, count) {
				t.Fatalf("not all checks are %s 15 s after %s failed", round.want, victim.Name)
			}
			victim.Start()
			c.WaitStable()
		}
	})
}

func TestCutOffServerReportsNothing(t *testing.T) {
	t.Parallel()
	Run(t, 3, 0, externalConfig, func(c *Cluster) {
		target := c.startCheckTarget()
		defer target.Close()
		for i := range 15 {
			c.Leader().registerExternal(fmt.Sprint("db", i), `"TCP": "`+targetAddress+`", "Interval": "1s", "Timeout": "500ms"`)
		}
		c.Sleep(10 * time.Second)
		index := c.checksIndex()
		for _, victim := range []func() *Node{c.Follower, c.Leader} {
			address := victim().Addr
			c.Net.Isolate(address)
			c.Sleep(4 * time.Second)
			c.Net.Rejoin(address)
			c.Sleep(20 * time.Second)
		}
		for _, check := range c.checksOf("db") {
			if check.ModifyIndex > index || check.Status != catalog.Passing {
				t.Errorf("%s changed after index %d: %+v", check.Node, index, check)
			}
		}
	})
}

func TestExternalCheckThresholdsAndDeregistration(t *testing.T) {
	t.Parallel()
	Run(t, 1, 0, externalConfig+`external_checks { failures_before_critical = 2 }`, func(c *Cluster) {
		target := c.startCheckTarget()
		defer target.Close()
		n, probe := c.Leader(), `"HTTP": "http://`+targetAddress+`", "Interval": "10s"`
		n.registerExternal("a-default", probe)
		n.registerExternal("b-patient", probe+`, "FailuresBeforeCritical": 6, "DeregisterCriticalServiceAfter": "1m"`)
		n.registerExternal("c-script", probe+`, "ScriptArgs": ["false"]`)
		n.putOK("/v1/catalog/register", `{"Node": "d-unmarked", "Address": "192.0.2.7", "Service": {"Service": "db"},
			"Check": {"CheckID": "db", "ServiceID": "db", "Status": "passing", "Definition": {`+probe+`}}}`)
		c.Sleep(10 * time.Second)
		target.setStatus(500)
		for _, step := range []struct {
			after time.Duration
			want  string
		}{
			{9 * time.Second, "passing passing passing passing"},
			{15 * time.Second, "critical passing passing passing"},
			{40 * time.Second, "critical critical passing passing"},
			{60 * time.Second, "critical passing passing"},
		} {
			c.Sleep(step.after)
			var got []string
			for _, check := range c.checksOf("db") {
				got = append(got, check.Status)
			}
			if strings.Join(got, " ") != step.want {
				t.Fatalf("got %v, want %s", got, step.want)
			}
		}

		n.registerExternal("a-default", `"TCP": "`+targetAddress+`"`)
		c.Eventually("a changed definition is run", func() bool { return strings.HasPrefix(c.checksOf("db")[0].Output, "TCP connect") })
		n.putOK("/v1/agent/service/register", `{"Name": "consul-esm"}`)
		c.Eventually("the server warns of consul-esm", func() bool { return strings.Contains(n.log.String(), "consul-esm is registered") })
		if !decodeJSON[external.Status](c, n.Get("/v1/operator/server-checks")).ConsulESM {
			t.Error("the status does not report consul-esm")
		}
	})
}

// A token for one service can register a check with any ID on an existing node.
func TestServiceCheckNamedSerfHealthDoesNotRemoveItsNode(t *testing.T) {
	t.Parallel()
	Run(t, 1, 0, "", func(c *Cluster) {
		c.Leader().putOK("/v1/catalog/register", `{"Node": "ext", "Address": "192.0.2.7", "Service": {"Service": "db"},
			"Check": {"CheckID": "serfHealth", "ServiceID": "db", "Status": "passing"}}`)
		c.Sleep(10 * time.Minute)
		if !c.allChecks("db", catalog.Passing, 1) {
			t.Error("the leader removed the node")
		}
	})
}

func TestRegisteringAnExternalServiceAgain(t *testing.T) {
	t.Parallel()
	Run(t, 1, 0, externalConfig, func(c *Cluster) {
		target := c.startCheckTarget()
		defer target.Close()
		const service = `"Node": "ext", "Address": "192.0.2.7", "Service": {"Service": "db"}`
		const full = `{` + service + `, "NodeMeta": {"external-node": "true"},
			"Check": {"Name": "db", "ServiceID": "db", "Definition": {"TCP": "` + targetAddress + `"}}}`
		n := c.Leader()
		n.putOK("/v1/catalog/register", full)
		c.Eventually("the check passes", func() bool { return c.allChecks("db", catalog.Passing, 1) })
		n.putOK("/v1/catalog/register", full)
		if !c.allChecks("db", catalog.Passing, 1) {
			t.Error("an unchanged registration reset the status")
		}
		n.putOK("/v1/catalog/register", `{`+service+`}`)
		c.Sleep(5 * time.Second)
		target.Close()
		c.Sleep(time.Minute)
		c.Eventually("the check still runs", func() bool { return c.allChecks("db", catalog.Critical, 1) })
	})
}

func TestAgentsSyncAfterARestore(t *testing.T) {
	t.Parallel()
	Run(t, 1, 1, "", func(c *Cluster) {
		n := c.Node("c1")
		n.putOK("/v1/agent/service/register", `{"Name": "web"}`)
		c.Sleep(5 * time.Second)
		saved := c.Leader().Get("/v1/snapshot")
		n.putOK("/v1/agent/service/maintenance/web?enable=true", "")
		c.Leader().putOK("/v1/snapshot", saved)
		c.Sleep(5 * time.Second)
		if !c.allChecks("web", catalog.Critical, 1) {
			t.Error("the instance is no longer drained")
		}
	})
}
