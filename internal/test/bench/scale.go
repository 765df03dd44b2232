//go:build linux

package main

// Workloads of a large datacenter whose state keeps changing: reads spread over
// many keys and names, and watches of large results.

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"
)

const (
	fleetNodes     = 5000
	fleetServices  = 2000
	fleetInstances = 50000
)

// procField reads one number from a "name: value" file below /proc/PID.
func (a *agent) procField(file, name string) float64 {
	b, _ := os.ReadFile(fmt.Sprintf("/proc/%d/%s", a.PID(), file))
	for _, l := range strings.Split(string(b), "\n") {
		if f := strings.Fields(l); len(f) > 1 && f[0] == name+":" {
			v, _ := strconv.ParseFloat(f[1], 64)
			return v
		}
	}
	return 0
}

func (a *agent) peakRSS() float64 { return a.Usage().PeakMemory }

// getGzip is a request as Go, Python and Java clients send it by default.
func getGzip(buf []byte, path string) []byte {
	buf = append(append(buf, "GET "...), path...)
	return append(buf, " HTTP/1.1\r\nHost: x\r\nAccept-Encoding: gzip\r\n\r\n"...)
}

// parallel calls do for 0..n-1 from 16 goroutines.
func parallel(n int, do func(i int) error) error {
	errs := make([]error, 16)
	var wg sync.WaitGroup
	for c := range errs {
		wg.Add(1)
		go func() {
			defer wg.Done()
			for i := c; i < n && errs[c] == nil; i += len(errs) {
				errs[c] = do(i)
			}
		}()
	}
	wg.Wait()
	return errors.Join(errs...)
}

// putInstance registers an instance whose check has the given status and output.
func putInstance(a *agent, node int, service string, id int, status, output string) error {
	return a.put("/v1/catalog/register", fmt.Sprintf(`{"Node":"node-%[1]d","Address":"127.1.%[6]d.%[7]d",
		"Service":{"ID":"%[2]s-%[3]d","Service":%[2]q,"Port":8000,"Tags":["v1","primary"],"Meta":{"version":"1.2.3","zone":"a"}},
		"Check":{"CheckID":"service:%[2]s-%[3]d","Name":"alive","ServiceID":"%[2]s-%[3]d","Status":%[4]q,"Output":%[5]q}}`,
		node, service, id, status, output, node/250, node%250+1))
}

// follow runs blocking queries until ctx ends, and sends each response body.
func follow(ctx context.Context, a *agent, path string, bodies chan<- []byte) {
	defer close(bodies)
	for index := "0"; ; {
		req, _ := http.NewRequestWithContext(ctx, "GET", a.URL+path+"&wait=50s&index="+index, nil)
		resp, err := a.HTTP.Do(req)
		if err != nil {
			return
		}
		b, err := io.ReadAll(resp.Body)
		resp.Body.Close()
		if err != nil || resp.StatusCode != 200 {
			return
		}
		index = resp.Header.Get("X-Consul-Index")
		select {
		case bodies <- b:
		case <-ctx.Done():
			return
		}
	}
}

// A churn changes one row of a watched result again and again, each time after
// every watcher has seen the change before.
type churn struct {
	server   *agent
	watchers []*agent // one blocking query at each
	path     string
	change   func(i int, mark string) error // makes mark appear in the result
}

func (c churn) measure(r *report, w, what string, d time.Duration) error {
	ctx, cancel := context.WithTimeout(context.Background(), d+2*time.Minute)
	defer cancel()
	var feeds []chan []byte
	for _, a := range c.watchers {
		feed := make(chan []byte)
		go follow(ctx, a, c.path, feed)
		<-feed
		feeds = append(feeds, feed)
	}
	step := func(i int) error {
		mark := fmt.Sprintf("mark%dx", rand.Uint32())
		if err := c.change(i, mark); err != nil {
			return err
		}
		for _, feed := range feeds {
			for b, open := <-feed; !bytes.Contains(b, []byte(mark)); b, open = <-feed {
				if !open {
					return fmt.Errorf("%s: a watcher never saw the change", what)
				}
			}
		}
		return nil
	}
	if err := step(0); err != nil {
		return err
	}
	at := c.watchers[0]
	serverCPU, clientCPU, received := c.server.cpu(), at.cpu(), at.procField("io", "rchar")
	begin, n := time.Now(), 0.0
	for ; n < 20 || time.Since(begin) < d; n++ {
		if err := step(int(n) + 1); err != nil {
			return err
		}
	}
	r.add(w, what+" delivered", time.Since(begin).Seconds()*1000/n, "ms/change", "lower")
	r.add(w, what+" server cpu", float64((c.server.cpu()-serverCPU).Microseconds())/n, "us/change", "lower")
	if at != c.server {
		r.add(w, what+" client cpu", float64((at.cpu()-clientCPU).Microseconds())/n, "us/change", "lower")
		r.add(w, what+" client received", (at.procField("io", "rchar")-received)/1024/n, "KiB/change", "lower")
	}
	return nil
}

func flip(i int) string { return []string{"warning", "passing"}[i%2] }

// joinClient starts a client agent of the server.
func joinClient(server *agent, name string, o options, ports ...string) (*agent, error) {
	c, err := start(server.Path, name, map[string]any{"server": false,
		"retry_join": []string{server.Addr("serf_lan")}, "retry_interval": "1s"}, o.extra, ports...)
	if err != nil {
		return nil, err
	}
	if err := c.ready(time.Minute); err != nil {
		c.stop()
		return nil, err
	}
	return c, nil
}

func churnThroughClients(bin string, o options, r *report) error {
	s, err := single(bin, o)
	if err != nil {
		return err
	}
	defer s.stop()
	var clients []*agent
	for i := range 4 {
		c, err := joinClient(s, fmt.Sprintf("c%d", i), o)
		if err != nil {
			return err
		}
		defer c.stop()
		clients = append(clients, c)
	}
	for _, n := range []int{200, 2000} {
		service := fmt.Sprintf("web%d", n)
		if err := parallel(n, func(i int) error { return putInstance(s, i, service, i, "passing", "ok") }); err != nil {
			return err
		}
		c := churn{s, clients, "/v1/health/service/" + service + "?stale", func(i int, mark string) error {
			return putInstance(s, i/2*37%n, service, i/2*37%n, flip(i), mark)
		}}
		if err := c.measure(r, "churn", fmt.Sprintf("%d instances", n), o.dur); err != nil {
			return err
		}
	}
	if err := fill(s, 10000); err != nil {
		return err
	}
	c := churn{s, clients, "/v1/kv/state/?recurse", func(i int, mark string) error {
		return s.put(fmt.Sprintf("/v1/kv/state/%d/%s", i%100, mark), "v")
	}}
	return c.measure(r, "churn", "10000 keys", o.dur)
}

func fleet(bin string, o options, r *report) error {
	s, err := single(bin, o)
	if err != nil {
		return err
	}
	defer s.stop()
	instance := func(i int, status, output string) error {
		return putInstance(s, i/(fleetInstances/fleetNodes), fmt.Sprintf("svc-%d", i%fleetServices), i, status, output)
	}
	before := s.cpu()
	if err := parallel(fleetInstances, func(i int) error { return instance(i, "passing", "ok") }); err != nil {
		return err
	}
	r.add("fleet", "register cpu", float64((s.cpu()-before).Microseconds())/fleetInstances, "us/op", "lower")
	r.add("fleet", "memory", s.rss(), "MiB", "lower")
	c, err := joinClient(s, "c1", o)
	if err != nil {
		return err
	}
	defer c.stop()
	for _, via := range []struct {
		name string
		at   *agent
	}{{"health at server", s}, {"health at client", c}} {
		err := measure(r, "fleet", via.name, []*agent{s, c}, func() (stat, error) {
			return httpLoad(via.at.http, o.clients, o.dur, func(b []byte, _, _ int) []byte {
				return getGzip(b, fmt.Sprintf("/v1/health/service/svc-%d?passing", rand.IntN(fleetServices)))
			})
		})
		if err != nil {
			return err
		}
	}
	r.add("fleet", "client memory", c.rss(), "MiB", "lower")
	list := churn{s, []*agent{s}, "/v1/catalog/services?stale", func(i int, mark string) error {
		return putInstance(s, i%fleetNodes, mark, i, "passing", "ok")
	}}
	if err := list.measure(r, "fleet", "service list", o.dur); err != nil {
		return err
	}
	checks := churn{s, []*agent{s}, "/v1/health/state/any?stale", func(i int, mark string) error {
		return instance(i/2*37%fleetInstances, flip(i), mark)
	}}
	if err := checks.measure(r, "fleet", "all checks", o.dur); err != nil {
		return err
	}
	r.add("fleet", "peak memory", s.peakRSS(), "MiB", "lower")
	return nil
}

func millionKeys(bin string, o options, r *report) error {
	const keys = 1_000_000
	s, err := single(bin, o)
	if err != nil {
		return err
	}
	defer s.stop()
	if err := fill(s, keys); err != nil {
		return err
	}
	r.add("million", "memory", s.rss(), "MiB", "lower")
	err = measure(r, "million", "random get", []*agent{s}, func() (stat, error) {
		return httpLoad(s.http, o.clients, 3*o.dur, func(b []byte, _, _ int) []byte {
			i := rand.IntN(keys)
			return getGzip(b, fmt.Sprintf("/v1/kv/state/%d/%d", i%100, i))
		})
	})
	if err != nil {
		return err
	}
	begin := time.Now()
	code, _, b, err := s.req("GET", "/v1/kv/state/?recurse", "")
	if n := bytes.Count(b, []byte(`"Key"`)); err != nil || code != 200 || n != keys {
		return fmt.Errorf("recurse: %d %v, %d keys", code, err, n)
	}
	r.add("million", "recurse", time.Since(begin).Seconds(), "s", "lower")
	r.add("million", "peak memory", s.peakRSS(), "MiB", "lower")
	s.Kill()
	begin = time.Now()
	if err := s.Start(); err != nil {
		return err
	}
	if err := s.ready(5 * time.Minute); err != nil {
		return err
	}
	r.add("million", "restart to first write", time.Since(begin).Seconds(), "s", "lower")
	return nil
}
