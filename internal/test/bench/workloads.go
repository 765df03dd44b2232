//go:build linux

package main

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"net"
	"os"
	"strings"
	"sync"
	"syscall"
	"time"
)

type workload struct {
	name, doc string
	run       func(bin string, o options, r *report) error
}

var workloads = []workload{
	{"start", "a fresh server: time to its first accepted write, memory at rest", startUp},
	{"kv-put", "KV writes of 128 bytes to one durable server", kvPut},
	{"kv-put-1", "KV writes by one client at a time: the latency of a durable write", kvPutOne},
	{"kv-get", "KV reads by consistency mode on one server", kvGet},
	{"health", "health of a service with 100 instances on one server", health},
	{"agent-health", "health of one of an agent's own services, beside 20 and 2,000", agentHealth},
	{"entries", "check and match intentions, and change proxy-defaults, beside 500 and 5,000 services", configEntries},
	{"services", "list of 2,000 services on one server", services},
	{"dns", "DNS A and SRV of a service with 5 instances", dns},
	{"watch", "2,000 blocking queries on one service of 20 instances, woken by a change", watch},
	{"state", "100,000 keys of 256 bytes and 2,000 services: memory, snapshot, restart", state},
	{"cluster-put", "KV writes to three servers, through the leader and through a follower", clusterPut},
	{"cluster-put-1", "KV writes to the leader of three servers by one client at a time: the latency of a replicated write", clusterPutOne},
	{"cluster-get", "KV reads through a follower by consistency mode", clusterGet},
	{"failover", "kill -9 of the leader of three servers: time until a write is accepted", failover},
	{"leave", "time from SIGTERM to one of 11 agents until DNS omits its service, and of a force-leave", leave},
	{"client", "reads, writes and DNS through a client agent in front of three servers", clientAgent},
	{"production", "200 applications with TLS and ACLs: spread reads, DNS, writes, locks and registrations through a client agent", production},
	{"churn", "one row changes in a result that four client agents watch: 200 and 2,000 instances, 10,000 keys", churnThroughClients},
	{"fleet", "50,000 instances on 5,000 nodes: memory, spread reads with gzip, catalog-wide watches", fleet},
	{"quota", "latency of one token on one server while another sends ten times its rate quota; Lictor only", quotaFlood},
	{"busy", "latency of a bystander on three servers while 150 workers scan 20,000 checks, and the throughput of the scans", busyApplication},
	{"million", "1,000,000 keys of 255 bytes: memory, random reads, a full listing, restart", millionKeys},
}

// measure runs a closed loop and reports it with the CPU that the agents spent.
func measure(r *report, w, what string, as []*agent, load func() (stat, error)) error {
	var before, after time.Duration
	for _, a := range as {
		before += a.cpu()
	}
	s, err := load()
	if err != nil {
		return fmt.Errorf("%s: %w", what, err)
	}
	for _, a := range as {
		after += a.cpu()
	}
	r.add(w, what, s.rate(), "op/s", "higher")
	r.add(w, what+" p50", float64(s.p50.Microseconds()), "us", "lower")
	r.add(w, what+" p99", float64(s.p99.Microseconds()), "us", "lower")
	r.add(w, what+" cpu", float64((after-before).Microseconds())/float64(s.ops), "us/op", "lower")
	return nil
}

func startUp(bin string, o options, r *report) error {
	begin := time.Now()
	a, err := single(bin, o)
	if err != nil {
		return err
	}
	defer a.stop()
	r.add("start", "first write", time.Since(begin).Seconds()*1000, "ms", "lower")
	time.Sleep(3 * time.Second)
	cpu := a.cpu()
	time.Sleep(5 * time.Second)
	r.add("start", "idle cpu", float64((a.cpu()-cpu).Milliseconds())/5, "ms/s", "lower")
	r.add("start", "idle memory", a.rss(), "MiB", "lower")
	if st, err := os.Stat(bin); err == nil {
		r.add("start", "binary", float64(st.Size())/(1<<20), "MiB", "lower")
	}
	return nil
}

var value = bytes.Repeat([]byte("v"), 128)

func putKeys(buf []byte, c, i int) []byte {
	return put(buf, fmt.Sprintf("/v1/kv/bench/%d/%d", c, i%1000), value)
}

func kvPut(bin string, o options, r *report) error {
	a, err := single(bin, o)
	if err != nil {
		return err
	}
	defer a.stop()
	return measure(r, "kv-put", "put", []*agent{a}, func() (stat, error) {
		return httpLoad(a.http, o.clients, o.dur, putKeys)
	})
}

func kvPutOne(bin string, o options, r *report) error {
	a, err := single(bin, o)
	if err != nil {
		return err
	}
	defer a.stop()
	return measure(r, "kv-put-1", "put", []*agent{a}, func() (stat, error) {
		return httpLoad(a.http, 1, o.dur, putKeys)
	})
}

func kvGet(bin string, o options, r *report) error {
	a, err := single(bin, o)
	if err != nil {
		return err
	}
	defer a.stop()
	return reads(r, "kv-get", a, []*agent{a}, o)
}

func reads(r *report, w string, at *agent, as []*agent, o options) error {
	if err := at.put("/v1/kv/bench/key", string(value)); err != nil {
		return err
	}
	time.Sleep(200 * time.Millisecond)
	for _, mode := range []string{"default", "stale", "consistent"} {
		path := "/v1/kv/bench/key"
		if mode != "default" {
			path += "?" + mode
		}
		err := measure(r, w, mode, as, func() (stat, error) {
			return httpLoad(at.http, o.clients, o.dur, func(b []byte, c, i int) []byte { return get(b, path) })
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// register puts n instances of a service into the catalog, each on a node of
// its own with a passing check.
func register(a *agent, service string, n int) error {
	for i := range n {
		node := fmt.Sprintf("%s-node-%d", service, i)
		body, _ := json.Marshal(map[string]any{
			"Node": node, "Address": fmt.Sprintf("10.1.%d.%d", i/250, i%250+1),
			"Service": map[string]any{
				"ID": fmt.Sprintf("%s-%d", service, i), "Service": service, "Port": 8000 + i,
				"Tags": []string{"v1", "primary"}, "Meta": map[string]string{"version": "1.2.3", "zone": "a"},
			},
			"Check": map[string]any{
				"Node": node, "CheckID": fmt.Sprintf("service:%s-%d", service, i), "Name": "alive",
				"Status": "passing", "ServiceID": fmt.Sprintf("%s-%d", service, i), "Output": "HTTP GET: 200 OK",
			},
		})
		if err := a.put("/v1/catalog/register", string(body)); err != nil {
			return err
		}
	}
	return nil
}

func health(bin string, o options, r *report) error {
	a, err := single(bin, o)
	if err != nil {
		return err
	}
	defer a.stop()
	if err := register(a, "web", 100); err != nil {
		return err
	}
	return measure(r, "health", "100 instances", []*agent{a}, func() (stat, error) {
		return httpLoad(a.http, o.clients, o.dur, func(b []byte, c, i int) []byte {
			return get(b, "/v1/health/service/web?passing")
		})
	})
}

// registerServices fills the catalog with n services through transactions of 60.
func registerServices(a *agent, n int) error {
	if err := a.put("/v1/catalog/register", `{"Node":"many","Address":"10.9.9.9"}`); err != nil {
		return err
	}
	for at := 0; at < n; at += 60 {
		var ops []any
		for i := at; i < min(at+60, n); i++ {
			ops = append(ops, map[string]any{"Service": map[string]any{"Verb": "set", "Node": "many",
				"Service": map[string]any{"ID": fmt.Sprintf("svc-%d", i), "Service": fmt.Sprintf("svc-%d", i), "Port": 9000,
					"Tags": []string{"a", "b"}}}})
		}
		body, _ := json.Marshal(ops)
		if err := a.put("/v1/txn", string(body)); err != nil {
			return err
		}
	}
	return nil
}

func services(bin string, o options, r *report) error {
	a, err := single(bin, o)
	if err != nil {
		return err
	}
	defer a.stop()
	if err := registerServices(a, 2000); err != nil {
		return err
	}
	return measure(r, "services", "2000 services", []*agent{a}, func() (stat, error) {
		return httpLoad(a.http, o.clients, o.dur, func(b []byte, c, i int) []byte {
			return get(b, "/v1/catalog/services")
		})
	})
}

func dns(bin string, o options, r *report) error {
	a, err := single(bin, o)
	if err != nil {
		return err
	}
	defer a.stop()
	if err := register(a, "web", 5); err != nil {
		return err
	}
	return dnsBoth(r, "dns", a, []*agent{a}, o)
}

func dnsBoth(r *report, w string, at *agent, as []*agent, o options) error {
	for _, t := range []struct {
		name  string
		qtype uint16
	}{{"A", 1}, {"SRV", 33}} {
		q := dnsQuery("web.service.consul", t.qtype)
		err := measure(r, w, t.name, as, func() (stat, error) { return dnsLoad(at.dns, o.clients, o.dur, q) })
		if err != nil {
			return err
		}
	}
	return nil
}

const watchers = 2000

func watch(bin string, o options, r *report) error {
	a, err := single(bin, o)
	if err != nil {
		return err
	}
	defer a.stop()
	if err := register(a, "web", 20); err != nil {
		return err
	}
	_, h, _, err := a.req("GET", "/v1/health/service/web", "")
	if err != nil {
		return err
	}
	index := h.Get("X-Consul-Index")
	before := a.rss()
	type conn struct {
		net.Conn
		r *bufio.Reader
	}
	conns := make([]conn, watchers)
	ask := func(index string) error {
		for i := range conns {
			if conns[i].Conn == nil {
				c, err := net.Dial("tcp", a.http)
				if err != nil {
					return err
				}
				conns[i] = conn{c, bufio.NewReaderSize(c, 4096)}
			}
			if _, err := conns[i].Write(get(nil, "/v1/health/service/web?wait=5m&index="+index)); err != nil {
				return err
			}
		}
		return nil
	}
	defer func() {
		for _, c := range conns {
			if c.Conn != nil {
				c.Close()
			}
		}
	}()
	if err := ask(index); err != nil {
		return err
	}
	time.Sleep(2 * time.Second)
	r.add("watch", "memory per watcher", (a.rss()-before)*1024/watchers, "KiB", "lower")
	for round := range 3 {
		cpu, begin := a.cpu(), time.Now()
		if err := a.put("/v1/catalog/register", fmt.Sprintf(
			`{"Node":"web-node-0","Address":"10.1.0.1","Service":{"ID":"web-0","Service":"web","Port":%d}}`, 7000+round)); err != nil {
			return err
		}
		errs := make([]error, watchers)
		var wg sync.WaitGroup
		for i := range conns {
			wg.Add(1)
			go func() {
				defer wg.Done()
				conns[i].SetReadDeadline(time.Now().Add(60 * time.Second))
				_, errs[i] = readResponse(conns[i].r)
			}()
		}
		wg.Wait()
		took := time.Since(begin)
		for _, err := range errs {
			if err != nil {
				return err
			}
		}
		if round == 2 {
			r.add("watch", "change to last watcher", took.Seconds()*1000, "ms", "lower")
			r.add("watch", "cpu per wakeup", float64((a.cpu()-cpu).Microseconds())/watchers, "us", "lower")
			return nil
		}
		_, h, _, err := a.req("GET", "/v1/health/service/web", "")
		if err != nil {
			return err
		}
		if err := ask(h.Get("X-Consul-Index")); err != nil {
			return err
		}
		time.Sleep(time.Second)
	}
	return nil
}

// fill writes n keys of 256 bytes through transactions of 60.
func fill(a *agent, n int) error {
	v := strings.Repeat("eHh4", 85) // 255 bytes once decoded
	var wg sync.WaitGroup
	errs := make(chan error, 8)
	for c := range 8 {
		wg.Add(1)
		go func() {
			defer wg.Done()
			var b strings.Builder
			for at := c * 60; at < n; at += 8 * 60 {
				b.Reset()
				b.WriteByte('[')
				for i := at; i < min(at+60, n); i++ {
					if i > at {
						b.WriteByte(',')
					}
					fmt.Fprintf(&b, `{"KV":{"Verb":"set","Key":"state/%d/%d","Value":"%s"}}`, i%100, i, v)
				}
				b.WriteByte(']')
				if err := a.put("/v1/txn", b.String()); err != nil {
					errs <- err
					return
				}
			}
		}()
	}
	wg.Wait()
	select {
	case err := <-errs:
		return err
	default:
		return nil
	}
}

func state(bin string, o options, r *report) error {
	a, err := single(bin, o)
	if err != nil {
		return err
	}
	defer a.stop()
	begin := time.Now()
	if err := fill(a, 100000); err != nil {
		return err
	}
	if err := registerServices(a, 2000); err != nil {
		return err
	}
	r.add("state", "fill", time.Since(begin).Seconds(), "s", "lower")
	time.Sleep(5 * time.Second)
	r.add("state", "memory", a.rss(), "MiB", "lower")
	begin = time.Now()
	code, _, b, err := a.req("GET", "/v1/snapshot", "")
	if err != nil || code != 200 {
		return fmt.Errorf("snapshot: %d %v", code, err)
	}
	r.add("state", "snapshot save", time.Since(begin).Seconds()*1000, "ms", "lower")
	begin = time.Now()
	code, _, _, err = a.req("PUT", "/v1/snapshot", string(b))
	if err != nil || code != 200 {
		return fmt.Errorf("restore: %d %v", code, err)
	}
	r.add("state", "snapshot restore", time.Since(begin).Seconds()*1000, "ms", "lower")
	begin = time.Now()
	code, _, b, err = a.req("GET", "/v1/kv/state/?recurse", "")
	if err != nil || code != 200 || bytes.Count(b, []byte(`"Key"`)) != 100000 {
		return fmt.Errorf("recurse: %d %v, %d keys", code, err, bytes.Count(b, []byte(`"Key"`)))
	}
	r.add("state", "recurse 100k keys", time.Since(begin).Seconds()*1000, "ms", "lower")
	a.Kill()
	begin = time.Now()
	if err := a.Start(); err != nil {
		return err
	}
	if err := a.ready(120 * time.Second); err != nil {
		return err
	}
	r.add("state", "restart to first write", time.Since(begin).Seconds()*1000, "ms", "lower")
	code, _, b, err = a.req("GET", "/v1/kv/state/?keys", "")
	if err != nil || code != 200 || bytes.Count(b, []byte(`,`)) != 99999 {
		return fmt.Errorf("after restart: %d %v, %d keys", code, err, bytes.Count(b, []byte(`,`))+1)
	}
	return nil
}

func withCluster(bin string, o options, do func(as []*agent, lead, follow *agent) error) error {
	as, err := cluster(bin, o)
	if err != nil {
		return err
	}
	defer func() {
		for _, a := range as {
			a.stop()
		}
	}()
	lead, err := leader(as)
	if err != nil {
		return err
	}
	follow := as[0]
	if follow == lead {
		follow = as[1]
	}
	return do(as, lead, follow)
}

func clusterPut(bin string, o options, r *report) error {
	return withCluster(bin, o, func(as []*agent, lead, follow *agent) error {
		for _, at := range []struct {
			name string
			a    *agent
		}{{"leader", lead}, {"follower", follow}} {
			err := measure(r, "cluster-put", at.name, as, func() (stat, error) {
				return httpLoad(at.a.http, o.clients, o.dur, putKeys)
			})
			if err != nil {
				return err
			}
		}
		return nil
	})
}

func clusterPutOne(bin string, o options, r *report) error {
	return withCluster(bin, o, func(as []*agent, lead, _ *agent) error {
		return measure(r, "cluster-put-1", "put", as, func() (stat, error) {
			return httpLoad(lead.http, 1, o.dur, putKeys)
		})
	})
}

func clusterGet(bin string, o options, r *report) error {
	return withCluster(bin, o, func(as []*agent, lead, follow *agent) error {
		return reads(r, "cluster-get", follow, as, o)
	})
}

func failover(bin string, o options, r *report) error {
	return withCluster(bin, o, func(as []*agent, lead, follow *agent) error {
		for i := range 200 {
			if err := lead.put(fmt.Sprintf("/v1/kv/before/%d", i), "x"); err != nil {
				return err
			}
		}
		time.Sleep(2 * time.Second)
		begin := time.Now()
		if err := lead.Signal(syscall.SIGKILL); err != nil { // Kill would delay the first write until the process is gone
			return err
		}
		defer lead.Wait(time.Minute)
		for {
			if follow.put("/v1/kv/after", "x") == nil {
				break
			}
			if time.Since(begin) > 60*time.Second {
				return fmt.Errorf("no write accepted in 60 s")
			}
			time.Sleep(5 * time.Millisecond)
		}
		r.add("failover", "kill to next write", time.Since(begin).Seconds()*1000, "ms", "lower")
		_, _, b, err := follow.req("GET", "/v1/kv/before/?keys&consistent", "")
		if err != nil {
			return err
		}
		r.add("failover", "acknowledged writes lost", float64(199-bytes.Count(b, []byte(","))), "keys", "lower")
		return nil
	})
}

func clientAgent(bin string, o options, r *report) error {
	return withCluster(bin, o, func(as []*agent, lead, follow *agent) error {
		c, err := joinClient(lead, "c1", o)
		if err != nil {
			return err
		}
		defer c.stop()
		r.add("client", "idle memory", c.rss(), "MiB", "lower")
		if err := register(c, "web", 5); err != nil {
			return err
		}
		all := append([]*agent{c}, as...)
		if err := reads(r, "client", c, all, o); err != nil {
			return err
		}
		err = measure(r, "client", "put", all, func() (stat, error) {
			return httpLoad(c.http, o.clients, o.dur, putKeys)
		})
		if err != nil {
			return err
		}
		return dnsBoth(r, "client", c, all, o)
	})
}
