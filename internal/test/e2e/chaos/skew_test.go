//go:build e2e

package chaos

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"lictor/internal/test/kit/movedclock"
	"lictor/internal/test/kit/proccluster"
)

// A skewedFederation is three datacenters with ACLs and TLS whose clocks are hours apart. The primary, dc1, has three servers and
// two client agents that use auto_encrypt. dc2 and dc3 have one server each.
type skewedFederation struct {
	*cluster
	dc1Servers           []*agent
	behind, ahead        *agent // client agents in dc1
	dc2Server, dc3Server *agent // servers of dc2 (clock ahead of dc1) and dc3 (clock behind)
	root                 string // management token
}

// Clock skews relative to the system clock. The largest exceeds two thirds of a leaf certificate's lifetime.
const (
	clientBehind = -7 * time.Hour
	clientAhead  = 60 * time.Hour
	dc2Skew      = 9 * time.Hour
	dc3Skew      = -9 * time.Hour
	certSkew     = -240 * time.Hour // clock used to create the CA and server certificates
)

// newSkewedFederation starts all agents and waits until each accepts a write.
func newSkewedFederation(t *testing.T) *skewedFederation {
	t.Helper()
	n, dir := newNetwork(t), workDir(t, "clocks")
	f := &skewedFederation{cluster: &cluster{network: n, dir: dir, http: n.http(30 * time.Second)}, root: "5e1f8b6a-0f4b-4b0e-9a64-2f3f0a0c0001"}
	certClock := movedclock.New(t, filepath.Join(dir, "certs.clock"), certSkew)
	f.runTLS(t, certClock, "ca", "create")
	var hosts []*host
	for _, name := range []string{"s1", "s2", "s3", "c1", "c2", "s4", "s5"} {
		hosts = append(hosts, n.addHost(t, name))
	}
	add := func(h *host, dc string, skew time.Duration, overrides map[string]any) *agent {
		conf := map[string]any{
			"datacenter": dc, "primary_datacenter": "dc1", "log_level": "DEBUG",
			"acl": map[string]any{"enabled": true, "default_policy": "deny", "enable_token_replication": true, "tokens": map[string]any{
				"initial_management": f.root, "agent": f.root, "replication": f.root}},
			"ports": map[string]any{"dns": 8600, "serf_wan": -1, "grpc": -1, "grpc_tls": -1},
		}
		for k, v := range overrides {
			conf[k] = v
		}
		a := f.newAgent(t, h, conf)
		a.clock = movedclock.New(t, filepath.Join(dir, h.name+".clock"), skew)
		a.Path, a.Env = movedclock.Binary(), proccluster.Environ(a.clock.Env())
		return a
	}
	server := func(h *host, dc string, skew time.Duration, overrides map[string]any) *agent {
		cert := f.runTLS(t, certClock, "cert", "create", "-server", "-dc", dc)
		overrides["server"], overrides["retry_interval_wan"] = true, "500ms"
		overrides["ports"] = map[string]any{"dns": 8600, "serf_wan": 8302, "grpc": -1, "grpc_tls": -1}
		overrides["auto_encrypt"] = map[string]any{"allow_tls": true}
		overrides["tls"] = map[string]any{"defaults": map[string]any{"ca_file": f.path("consul-agent-ca.pem"), "cert_file": cert + ".pem", "key_file": cert + "-key.pem",
			"verify_incoming": true, "verify_outgoing": true}, "internal_rpc": map[string]any{"verify_server_hostname": true}}
		return add(h, dc, skew, overrides)
	}
	client := func(h *host, skew time.Duration) *agent {
		return add(h, "dc1", skew, map[string]any{"retry_join": []string{hosts[0].address}, "auto_encrypt": map[string]any{"tls": true},
			"tls": map[string]any{"defaults": map[string]any{"ca_file": f.path("consul-agent-ca.pem"), "verify_outgoing": true}}})
	}
	for _, h := range hosts[:3] {
		f.dc1Servers = append(f.dc1Servers, server(h, "dc1", 0, map[string]any{"bootstrap_expect": 3, "retry_join": []string{hosts[0].address}}))
	}
	f.behind, f.ahead = client(hosts[3], clientBehind), client(hosts[4], clientAhead)
	join := []string{hosts[0].address}
	f.dc2Server = server(hosts[5], "dc2", dc2Skew, map[string]any{"bootstrap": true, "retry_join_wan": join})
	f.dc3Server = server(hosts[6], "dc3", dc3Skew, map[string]any{"bootstrap": true, "retry_join_wan": join,
		"kv_replication": []any{map[string]any{"datacenter": "dc1", "token": f.root, "write_token": f.root, "prefix": []any{map[string]any{"source": "copied/"}}}}})
	f.servers, f.client = append(slices.Clone(f.dc1Servers), f.dc2Server, f.dc3Server, f.behind), f.ahead
	f.start(t)
	for _, a := range f.all() {
		within(t, a.name+" accepts a write", time.Minute, func() error { return a.Call("PUT", "/v1/kv/ready?token="+f.root, "1", nil) })
	}
	return f
}

// runTLS runs `lictor tls` with clock c and returns the path of the newest server certificate, without its extension.
func (f *skewedFederation) runTLS(t *testing.T, c *movedclock.Clock, args ...string) string {
	t.Helper()
	runWithClock(t, c, f.dir, append([]string{"tls"}, args...)...)
	keyFiles, err := filepath.Glob(f.path("*-server-consul-*-key.pem"))
	if err != nil {
		t.Fatal(err)
	}
	var newest string
	var at time.Time
	for _, path := range keyFiles {
		if info, err := os.Stat(path); err == nil && info.ModTime().After(at) {
			newest, at = path, info.ModTime()
		}
	}
	return strings.TrimSuffix(newest, "-key.pem")
}

func (f *skewedFederation) path(name string) string { return filepath.Join(f.dir, name) }

// must is like API.Call but fails the test on error.
func (f *skewedFederation) must(t *testing.T, a *agent, method, path, body string, into any) {
	t.Helper()
	proccluster.Must(t, a.Call(method, path, body, into))
}

// tokenRejected returns an error unless the agent rejects the token with "ACL not found".
func (f *skewedFederation) tokenRejected(a *agent, secret string) error {
	r, err := a.request("GET", "/v1/kv/ready?token="+secret, "")
	if r.Status != http.StatusForbidden || !strings.Contains(r.Body, "ACL not found") {
		return fmt.Errorf("%s responded %d %s (%w)", a.name, r.Status, r.Body, err)
	}
	return nil
}

// tokenAccepted returns an error unless the agent accepts the token.
func (f *skewedFederation) tokenAccepted(a *agent, secret string) error {
	return a.Call("GET", "/v1/kv/ready?token="+secret, "", nil)
}

// createToken creates a token that expires after ttl.
func (f *skewedFederation) createToken(t *testing.T, ttl time.Duration) (secret string) {
	t.Helper()
	var created struct{ SecretID string }
	f.must(t, f.dc1Servers[0], "PUT", "/v1/acl/token?token="+f.root, fmt.Sprintf(`{"ExpirationTTL": %q, "Policies": [{"Name": "keys"}]}`, ttl), &created)
	return created.SecretID
}

// primaryLeader returns the leader of dc1.
func (f *skewedFederation) primaryLeader(t *testing.T) *agent {
	t.Helper()
	var address string // in JSON
	f.must(t, f.dc1Servers[0], "GET", "/v1/status/leader?token="+f.root, "", &address)
	for _, a := range f.dc1Servers {
		if strings.HasPrefix(address, `"`+a.address+":") {
			return a
		}
	}
	t.Fatalf("no leader: %q", address)
	return nil
}

// TestFederationClocks runs agents whose clocks are skewed by hours and jump at run time. Durations such as TTLs must be
// unaffected, expiration times must follow the clock of the server that evaluates them, and an agent that cannot work must log the
// cause.
func TestFederationClocks(t *testing.T) {
	f := newSkewedFederation(t)
	f.must(t, f.dc1Servers[0], "PUT", "/v1/acl/policy?token="+f.root, `{"Name": "keys", "Rules": "key_prefix \"\" { policy = \"read\" }"}`, nil)
	long, short, start := f.createToken(t, 20*time.Hour), f.createToken(t, time.Minute), time.Now()
	t.Run("requests", f.checkRequests)
	t.Run("replication", f.checkReplication)
	t.Run("tokens", func(t *testing.T) { f.checkTokens(t, long, short, start) })
	t.Run("TTLs with skewed clocks", func(t *testing.T) { f.checkTTLs(t, func(int) {}) })
	t.Run("token expiry", func(t *testing.T) { f.checkTokenExpiry(t, long, short, start) })
	leader := f.primaryLeader(t)
	t.Run("TTLs with clock jumps", func(t *testing.T) {
		f.checkTTLs(t, func(i int) {
			for j, a := range f.all() {
				jump := time.Duration(i+1) * 3 * time.Hour
				if (i+j)%2 == 1 {
					jump = -jump
				}
				proccluster.Must(t, a.clock.Set(jump))
			}
		})
	})
	if now := f.primaryLeader(t); now != leader {
		t.Errorf("leader changed from %s to %s during clock jumps", leader.name, now.name)
	}
	t.Run("requests after clock jumps", f.checkRequests)
	t.Run("clock outside certificate validity", f.checkInvalidCertificates)
}

// checkRequests writes to each datacenter through each agent and reads the value back in every consistency mode.
func (f *skewedFederation) checkRequests(t *testing.T) {
	for _, a := range f.all() {
		for _, dc := range []string{"dc1", "dc2", "dc3"} {
			within(t, a.name+" reaches "+dc, 30*time.Second, func() error {
				return a.Call("PUT", "/v1/kv/here?dc="+dc+"&token="+f.root, a.name, nil)
			})
			for _, mode := range []string{"", "&consistent", "&stale"} {
				r, err := a.request("GET", "/v1/kv/here?raw&dc="+dc+"&token="+f.root+mode, "")
				if err != nil || (r.Body != a.name && mode != "&stale") {
					t.Errorf("%s reads %s of %s: %d %q %v", a.name, mode, dc, r.Status, r.Body, err)
				}
				if ms := r.Header.Get("X-Consul-LastContact"); len(ms) > 4 {
					t.Errorf("%s reads %s of %s: last contact %s ms ago", a.name, mode, dc, ms)
				}
			}
		}
	}
	// A blocking query must return neither early nor late.
	for _, a := range []*agent{f.behind, f.ahead, f.dc2Server} {
		r, err := a.request("GET", "/v1/kv/ready?dc=dc1&token="+f.root, "")
		proccluster.Must(t, err)
		start := time.Now()
		f.must(t, a, "GET", "/v1/kv/ready?dc=dc1&wait=1s&index="+r.Header.Get("X-Consul-Index")+"&token="+f.root, "", nil)
		if took := time.Since(start); took < time.Second || took > 5*time.Second {
			t.Errorf("%s: blocking query with wait=1s took %s", a.name, took)
		}
	}
}

// checkReplication checks that a role, a config entry and a key are replicated from dc1.
func (f *skewedFederation) checkReplication(t *testing.T) {
	f.must(t, f.behind, "PUT", "/v1/acl/role?token="+f.root, `{"Name": "reader", "Policies": [{"Name": "keys"}]}`, nil)
	f.must(t, f.behind, "PUT", "/v1/config?token="+f.root, `{"Kind": "service-defaults", "Name": "web", "Protocol": "http"}`, nil)
	f.must(t, f.behind, "PUT", "/v1/kv/copied/key?token="+f.root, "value", nil)
	for _, a := range []*agent{f.dc2Server, f.dc3Server} {
		within(t, a.name+" has the replicated role and config entry", 30*time.Second, func() error {
			if err := a.Call("GET", "/v1/acl/role/name/reader?token="+f.root, "", nil); err != nil {
				return err
			}
			return a.Call("GET", "/v1/config/service-defaults/web?token="+f.root, "", nil)
		})
	}
	within(t, "the key is replicated", 30*time.Second, func() error { return f.dc3Server.Call("GET", "/v1/kv/copied/key?token="+f.root, "", nil) })
}

// checkTokens checks two tokens created in dc1. The short-lived one has already expired by dc2's clock and has hours left by dc3's.
func (f *skewedFederation) checkTokens(t *testing.T, long, short string, start time.Time) {
	for _, a := range f.all() {
		within(t, a.name+" accepts the long-lived token", 30*time.Second, func() error { return f.tokenAccepted(a, long) })
		if a != f.dc2Server {
			within(t, a.name+" accepts the short-lived token", 30*time.Second, func() error { return f.tokenAccepted(a, short) })
		}
	}
	if err := f.tokenRejected(f.dc2Server, short); err != nil {
		t.Error(err)
	}
	if took := time.Since(start); took > 50*time.Second {
		t.Errorf("checks took %s: the token may have expired", took)
	}
	// dc2 must not repeatedly replicate a token that it considers expired.
	index := func() (last uint64) {
		var status struct{ LastSuccess, LastError string }
		f.must(t, f.dc2Server, "GET", "/v1/acl/replication?token="+f.root, "", &status)
		if status.LastSuccess == "" {
			t.Errorf("dc2 has not replicated ACLs: %+v", status)
		}
		r, err := f.dc2Server.request("GET", "/v1/acl/tokens?token="+f.root, "")
		proccluster.Must(t, err)
		_, _ = fmt.Sscan(r.Header.Get("X-Consul-Index"), &last)
		return last
	}
	before := index()
	time.Sleep(3 * time.Second) // long enough for repeated replication to show
	if after := index(); after != before {
		t.Errorf("tokens of dc2 have changed, from index %d to %d", before, after)
	}
}

// checkTokenExpiry waits for the short-lived token to expire and checks that every agent rejects it.
func (f *skewedFederation) checkTokenExpiry(t *testing.T, long, short string, start time.Time) {
	if left := time.Minute - time.Since(start); left > 2*time.Second {
		if err := f.tokenAccepted(f.dc1Servers[0], short); err != nil {
			t.Errorf("token rejected %s before it expires: %v", left, err)
		}
		time.Sleep(left)
	}
	for _, a := range f.all() {
		within(t, a.name+" rejects the expired token", 10*time.Second, func() error { return f.tokenRejected(a, short) })
		if err := f.tokenAccepted(a, long); err != nil {
			t.Error(err)
		}
	}
}

// TTLs that checkTTLs measures.
const (
	sessionTTL = 10 * time.Second
	keyTTL     = 4 * time.Second
	checkTTL   = 4 * time.Second
	slack      = 8 * time.Second // how late an expiry may be
)

// checkTTLs checks that a session, a key and a check expire on time and that a renewed session does not expire. It calls step up to
// four times while it waits.
func (f *skewedFederation) checkTTLs(t *testing.T, step func(i int)) {
	hold := func(key, ttl string) (session string) {
		var created struct{ ID string }
		f.must(t, f.behind, "PUT", "/v1/session/create?token="+f.root, fmt.Sprintf(`{"TTL": %q, "LockDelay": "0s"}`, ttl), &created)
		var got bool
		f.must(t, f.ahead, "PUT", "/v1/kv/"+key+"?acquire="+created.ID+"&token="+f.root, "held", &got)
		if !got {
			t.Fatalf("failed to acquire %s", key)
		}
		return created.ID
	}
	start := time.Now()
	hold("left", sessionTTL.String())
	renewed := hold("kept", sessionTTL.String())
	f.must(t, f.ahead, "PUT", "/v1/kv/brief?ttl="+keyTTL.String()+"&token="+f.root, "v", nil)
	f.must(t, f.behind, "PUT", "/v1/agent/check/register?token="+f.root, fmt.Sprintf(`{"ID": "beat", "Name": "beat", "TTL": %q}`, checkTTL), nil)
	f.must(t, f.behind, "PUT", "/v1/agent/check/pass/beat?token="+f.root, "", nil)
	expiredAt := map[string]time.Time{}
	recordExpiry := func(name string, expired bool) {
		if _, ok := expiredAt[name]; expired && !ok {
			expiredAt[name] = time.Now()
		}
	}
	for i, next := 0, start; time.Since(start) < 2*sessionTTL+slack && len(expiredAt) < 3; time.Sleep(100 * time.Millisecond) {
		if i < 4 && time.Now().After(next) {
			step(i)
			i, next = i+1, next.Add(2*time.Second)
			f.must(t, f.behind, "PUT", "/v1/session/renew/"+renewed+"?token="+f.root, "", nil)
		} else if time.Now().After(next) {
			next = next.Add(2 * time.Second)
			f.must(t, f.behind, "PUT", "/v1/session/renew/"+renewed+"?token="+f.root, "", nil)
		}
		var held []struct{ Session string }
		f.must(t, f.ahead, "GET", "/v1/kv/left?token="+f.root, "", &held)
		recordExpiry("session", held[0].Session == "")
		r, _ := f.ahead.request("GET", "/v1/kv/brief?token="+f.root, "")
		recordExpiry("key", r.Status == http.StatusNotFound)
		var checks map[string]struct{ Status string }
		f.must(t, f.behind, "GET", "/v1/agent/checks?token="+f.root, "", &checks)
		recordExpiry("check", checks["beat"].Status == "critical")
		f.must(t, f.ahead, "GET", "/v1/kv/kept?token="+f.root, "", &held)
		if held[0].Session != renewed {
			t.Fatalf("renewed session was invalidated after %s", time.Since(start))
		}
	}
	f.must(t, f.behind, "PUT", "/v1/session/destroy/"+renewed+"?token="+f.root, "", nil)
	for name, bounds := range map[string][2]time.Duration{
		"session": {sessionTTL, 2*sessionTTL + slack}, "key": {keyTTL, keyTTL + slack}, "check": {checkTTL, checkTTL + slack},
	} {
		at, ok := expiredAt[name]
		if took := at.Sub(start); !ok || took < bounds[0] || took > bounds[1] {
			t.Errorf("%s: expired=%v after %s, want between %s and %s", name, ok, took, bounds[0], bounds[1])
		} else {
			t.Logf("%s: expired after %s", name, took.Round(10*time.Millisecond))
		}
	}
}

// checkInvalidCertificates restarts a client agent with a clock earlier than every certificate's validity period. The agent must
// log the cause, and recover once its clock is corrected.
func (f *skewedFederation) checkInvalidCertificates(t *testing.T) {
	for _, a := range []*agent{f.behind, f.ahead} {
		if n := strings.Count(a.Log(), "auto_encrypt: received certificate"); n < 1 || n > 2 {
			t.Errorf("%s was given %d certificates", a.name, n)
		}
	}
	f.behind.Kill()
	proccluster.Must(t, f.behind.clock.Set(2*certSkew))
	proccluster.Must(t, f.behind.Start())
	within(t, "the agent logs the certificate error", 30*time.Second, func() error {
		if strings.Count(f.behind.Log(), "certificate has expired or is not yet valid: current time") == 0 {
			return fmt.Errorf("not in %s", f.behind.LogPath)
		}
		return nil
	})
	proccluster.Must(t, f.behind.clock.Set(0))
	within(t, "the agent recovers with a correct clock", time.Minute, func() error { return f.behind.Call("PUT", "/v1/kv/ready?token="+f.root, "1", nil) })
}
