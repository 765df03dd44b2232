//go:build linux

package main

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"time"
)

const (
	applications = 200 // each has a token, keysEach keys and five services
	keysEach     = 100
	serviceCount = 5 * applications
)

// production measures what applications do on a secure cluster. Unlike the other workloads, it uses TLS, ACLs and
// Go's HTTP client, which accepts gzip, and it spreads its requests over many keys, services and tokens.
func production(bin string, o options, r *report) error {
	return withDeployment(bin, o, func(d *deployment) error {
		for _, op := range d.operations {
			load := func() (stat, error) {
				return closedLoop(o.clients, o.dur, func(client int) (func(int) error, func(), error) {
					return func(int) error { return op.do(client, rand.IntN(applications)) }, func() {}, nil
				})
			}
			if _, err := load(); err != nil { // opens the connections and fills the caches
				return fmt.Errorf("%s: %w", op.name, err)
			}
			if err := measure(r, "production", op.name, d.agents, load); err != nil {
				return err
			}
		}
		r.add("production", "leader memory", d.leader.rss(), "MiB", "lower")
		r.add("production", "client memory", d.client.rss(), "MiB", "lower")
		return nil
	})
}

// A deployment is a secure cluster that holds the applications' data.
type deployment struct {
	agents         []*agent
	leader, client *agent
	operations     []operation
}

// withCertificates creates a CA and the agents' certificates in a temporary directory.
func withCertificates(bin string, do func(certs string) error) error {
	certs, err := os.MkdirTemp("", "lictor-bench-tls-")
	if err != nil {
		return err
	}
	defer os.RemoveAll(certs)
	for _, args := range []string{"tls ca create", "tls cert create -server", "tls cert create -client"} {
		cmd := exec.Command(bin, strings.Fields(args)...)
		cmd.Dir = certs
		if out, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("%s: %w: %s", args, err, out)
		}
	}
	return do(certs)
}

// withSecureCluster starts three servers with TLS and ACLs. certs is the directory of the certificates.
func withSecureCluster(bin string, o options, do func(servers []*agent, lead *agent, certs string) error) error {
	return withCertificates(bin, func(certs string) error {
		return withCluster(bin, o.secured(certs, "server"), func(servers []*agent, lead, _ *agent) error { return do(servers, lead, certs) })
	})
}

// secured returns the options of an agent with TLS and ACLs. The settings of -config take precedence.
func (o options) secured(certs, role string) options {
	settings := secure(certs, role)
	maps.Copy(settings, o.extra)
	o.extra = settings
	return o
}

func withDeployment(bin string, o options, do func(*deployment) error) error {
	return withSecureCluster(bin, o, func(servers []*agent, lead *agent, certs string) error {
		c, err := joinClient(lead, "c1", o.secured(certs, "client"), "https")
		if err != nil {
			return err
		}
		defer c.stop()
		tokens, err := loadApplications(lead)
		if err != nil {
			return err
		}
		ca, err := os.ReadFile(filepath.Join(certs, "consul-agent-ca.pem"))
		if err != nil {
			return err
		}
		roots := x509.NewCertPool()
		roots.AppendCertsFromPEM(ca)
		api := apiClient{"https://" + c.Addr("https") + "/v1/", tokens, false, &http.Client{
			Timeout:   time.Minute,
			Transport: &http.Transport{MaxIdleConnsPerHost: o.clients, TLSClientConfig: &tls.Config{RootCAs: roots}, ForceAttemptHTTP2: o.http2}}}
		defer api.http.CloseIdleConnections()
		return do(&deployment{append([]*agent{c}, servers...), lead, c, productionOperations(api, c.dns)})
	})
}

func secure(certs, role string) map[string]any {
	return map[string]any{
		"encrypt":     "MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY=",
		"performance": map[string]any{"raft_multiplier": 5},
		"acl": map[string]any{"enabled": true, "default_policy": "deny",
			"tokens": map[string]any{"initial_management": rootToken, "default": rootToken}},
		"tls": map[string]any{
			"defaults": map[string]any{"ca_file": certs + "/consul-agent-ca.pem", "verify_outgoing": true,
				"cert_file": certs + "/dc1-" + role + "-consul-0.pem", "key_file": certs + "/dc1-" + role + "-consul-0-key.pem"},
			"internal_rpc": map[string]any{"verify_incoming": true, "verify_server_hostname": true},
		},
	}
}

// settings returns about 2 KB of text that compresses as a configuration file does.
func settings() string {
	var b strings.Builder
	for i := range 50 {
		fmt.Fprintf(&b, "setting_%d.endpoint: host-%x:%d\n", i, rand.Uint32(), rand.IntN(65536))
	}
	return b.String()
}

// loadApplications writes each application's policy, token, keys and instances, and returns the tokens.
func loadApplications(a *agent) (tokens []string, err error) {
	put := func(path string, body any) {
		if b, _ := json.Marshal(body); err == nil {
			err = a.put("/v1/"+path, string(b))
		}
	}
	for app := range applications {
		name := fmt.Sprint("app", app)
		tokens = append(tokens, fmt.Sprintf("00000000-0000-4000-8000-1%011d", app))
		put("acl/policy", object{"Name": name, "Rules": fmt.Sprintf(`key_prefix "%s/" { policy = "write" }
			service "%[1]s" { policy = "write" } service_prefix "" { policy = "read" }
			node_prefix "" { policy = "read" } session_prefix "" { policy = "write" }`, name)})
		put("acl/token", object{"SecretID": tokens[app], "Policies": []object{{"Name": name}}})
		var ops []object
		for k := range keysEach {
			ops = append(ops, object{"KV": object{"Verb": "set", "Key": fmt.Sprintf("%s/%d/%d", name, k/10, k%10), "Value": []byte(settings())}})
		}
		put("txn", ops)
		ops = nil
		for n := range 10 {
			node := fmt.Sprint(name, "-host", n)
			ops = append(ops, object{"Node": object{"Verb": "set", "Node": object{"Node": node, "Address": fmt.Sprintf("127.1.%d.%d", app, n+1)}}})
			for s := range 5 {
				service := fmt.Sprint("service", 5*app+s)
				ops = append(ops,
					object{"Service": object{"Verb": "set", "Node": node, "Service": object{"ID": service, "Service": service, "Port": 8000 + s, "Tags": []string{"v1"}}}},
					object{"Check": object{"Verb": "set", "Check": object{"Node": node, "CheckID": service, "Name": "alive", "ServiceID": service, "Status": "passing"}}})
			}
		}
		put("txn", ops)
	}
	return tokens, err
}

type apiClient struct {
	base   string
	tokens []string
	plain  bool // do not accept gzip
	http   *http.Client
}

// call sends one request with an application's token, and fails unless the response contains want.
func (c apiClient) call(app int, method, path, body, want string) (string, error) {
	req, err := http.NewRequest(method, c.base+path, strings.NewReader(body))
	if err != nil {
		return "", err
	}
	req.Header.Set("X-Consul-Token", c.tokens[app])
	if c.plain {
		req.Header.Set("Accept-Encoding", "identity")
	}
	resp, err := c.http.Do(req)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	if err == nil && (resp.StatusCode != 200 || !strings.Contains(string(b), want)) {
		err = fmt.Errorf("%s %s: %d %.200s", method, path, resp.StatusCode, b)
	}
	return string(b), err
}

type operation struct {
	name string
	turn int // operations in one turn of a paired run
	do   func(client, app int) error
}

func productionOperations(api apiClient, dns string) []operation {
	read := func(app int, want, format string, args ...any) error {
		_, err := api.call(app, "GET", fmt.Sprintf(format, args...), "", want)
		return err
	}
	value, plain := settings(), api
	plain.plain = true
	return []operation{
		{"key", 640, func(_, app int) error { return read(app, "Value", "kv/app%d/%d/%d", app, rand.IntN(10), rand.IntN(10)) }},
		{"prefix", 320, func(_, app int) error { return read(app, "Value", "kv/app%d/%d/?recurse", app, rand.IntN(10)) }},
		{"plain-prefix", 320, func(_, app int) error { // without the slash, so that it shares no cached result with "prefix"
			_, err := plain.call(app, "GET", fmt.Sprintf("kv/app%d/%d?recurse", app, rand.IntN(10)), "", "Value")
			return err
		}},
		{"health", 384, func(_, app int) error {
			return read(app, "passing", "health/service/service%d?passing", rand.IntN(serviceCount))
		}},
		{"dns", 1280, func(_, _ int) error {
			return lookup(dns, fmt.Sprintf("service%d.service.consul", rand.IntN(serviceCount)))
		}},
		{"put", 512, func(_, app int) error {
			_, err := api.call(app, "PUT", fmt.Sprintf("kv/app%d/%d/%d", app, rand.IntN(10), rand.IntN(10)), fmt.Sprint(value, rand.Int()), "true")
			return err
		}},
		{"lock", 128, func(client, app int) error {
			body, err := api.call(app, "PUT", "session/create", `{"TTL":"60s"}`, "ID")
			var session struct{ ID string }
			if err == nil {
				err = json.Unmarshal([]byte(body), &session)
			}
			key := fmt.Sprintf("kv/app%d/lock%d", app, client)
			for _, path := range []string{key + "?acquire=", key + "?release=", "session/destroy/"} {
				if err == nil {
					_, err = api.call(app, "PUT", path+session.ID, "", "true")
				}
			}
			return err
		}},
		{"register", 64, func(client, app int) error {
			id := fmt.Sprint("app", app, "-", client)
			_, err := api.call(app, "PUT", "agent/service/register", fmt.Sprintf(`{"ID":%q,"Name":"app%d","Port":80,"Check":{"TTL":"60s"}}`, id, app), "")
			for _, path := range []string{"agent/check/pass/service:", "agent/service/deregister/"} {
				if err == nil {
					_, err = api.call(app, "PUT", path+id, "", "")
				}
			}
			return err
		}},
		{"heartbeat", 640, heartbeats(api)}, // last, because its checks stay registered
	}
}

// heartbeats returns an operation that passes an application's TTL check, which it registers the first time.
func heartbeats(api apiClient) func(client, app int) error {
	var register [applications]func() (string, error)
	for app := range register {
		register[app] = sync.OnceValues(func() (string, error) {
			return api.call(app, "PUT", "agent/service/register", fmt.Sprintf(`{"Name":"app%d","Port":80,"Check":{"TTL":"30s"}}`, app), "")
		})
	}
	return func(_, app int) error {
		_, err := register[app]()
		if err == nil {
			_, err = api.call(app, "PUT", fmt.Sprint("agent/check/pass/service:app", app), "", "")
		}
		return err
	}
}

// lookup resolves a name from a new socket, as a stub resolver does.
func lookup(server, name string) error {
	conn, err := net.Dial("udp", server)
	if err != nil {
		return err
	}
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(10 * time.Second))
	if _, err := conn.Write(dnsQuery(name, 1)); err != nil {
		return err
	}
	in := make([]byte, 4096)
	n, err := conn.Read(in)
	if err == nil && (n < 12 || binary.BigEndian.Uint16(in[6:]) == 0) {
		err = fmt.Errorf("%s has no records", name)
	}
	return err
}
