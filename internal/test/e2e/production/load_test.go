//go:build e2e && linux

package production

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/miekg/dns"

	"lictor/internal/test/kit/proccluster"
)

const (
	loadName = "load"
	// secondResolver is a server that no task removes.
	secondResolver = "10.0.0.1"
	lookupTimeout  = 10 * time.Second
)

// A load sends DNS lookups and KV writes to the client agent at a steady rate. A lookup is one UDP packet, and is not repeated.
// Only if the agent restarted meanwhile does it go on to the other agent, as a resolver does after a timeout or SERVFAIL.
type load struct {
	site *site
	stop func() // waits for the requests in flight

	mu                 sync.Mutex // guards the rest
	lookups, fallbacks int
	failedLookups      []string
	written            []string // acknowledged keys
	failedWrites       []string
}

// startLoad registers a service with the client agent and with secondResolver, so that it has an instance while either restarts.
func startLoad(t *testing.T, s *site) *load {
	for _, addr := range []string{clientAddr, secondResolver} {
		proccluster.Must(t, s.api(t, addr).Call("PUT", "/v1/agent/service/register", `{"Name": "load", "Port": 80}`, nil))
	}
	proccluster.Eventually(t, "the load's service resolves", func() error {
		_, err := lookup(clientAddr, loadName)
		return err
	})
	ctx, cancel := context.WithCancel(context.Background())
	var requests sync.WaitGroup
	l := &load{site: s, stop: func() { cancel(); requests.Wait() }}
	t.Cleanup(l.stop)
	for interval, request := range map[time.Duration]func(){20 * time.Millisecond: l.resolve, 250 * time.Millisecond: l.write} {
		requests.Go(func() {
			for ticks := time.Tick(interval); ctx.Err() == nil; <-ticks {
				requests.Go(request)
			}
		})
	}
	return l
}

// lookup fails unless the agent returns an address of the service. It reports whether a resolver would try its next server.
func lookup(agent, service string) (tryNext bool, err error) {
	client := dns.Client{Timeout: lookupTimeout}
	response, _, err := client.Exchange(new(dns.Msg).SetQuestion(service+".service.consul.", dns.TypeA), agent+":8600")
	if err != nil {
		return true, err
	}
	if response.Rcode != dns.RcodeSuccess || len(response.Answer) == 0 {
		return response.Rcode == dns.RcodeServerFailure, fmt.Errorf("%s: %s with no address", agent, dns.RcodeToString[response.Rcode])
	}
	return false, nil
}

// query sends one lookup to an agent. It reports whether the lookup failed during a restart of that agent, and may go to another.
func (l *load) query(agent string) (fallback bool, err error) {
	systemd := l.site.hosts[agent].systemd
	before := systemd.restarts.Load()
	restarted := func() bool { return before%2 == 1 || systemd.restarts.Load() != before }
	tryNext, err := lookup(agent, loadName)
	// The agent's notification may still be in the socket.
	for end := time.Now().Add(time.Second); tryNext && systemd.inPlace.Load() && !restarted() && time.Now().Before(end); {
		time.Sleep(time.Millisecond)
	}
	return tryNext && restarted(), err
}

func (l *load) resolve() {
	started := time.Now()
	fallback, err := l.query(clientAddr)
	if fallback {
		// After a timeout, the upgrade may have moved on to the second agent. The client agent is then running again.
		var again bool
		if again, err = l.query(secondResolver); again {
			_, err = lookup(clientAddr, loadName)
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lookups++
	if fallback {
		l.fallbacks++
	}
	if err != nil {
		l.failedLookups = append(l.failedLookups, fmt.Sprintf("%s: %v", started.Format("15:04:05.000"), err))
	}
}

// write uses a new connection and the current CA file.
func (l *load) write() {
	key := fmt.Sprint("load/", time.Now().UnixNano())
	api, err := l.site.openAPI(clientAddr)
	if err == nil {
		err = api.Put(key, "value")
		api.HTTP.CloseIdleConnections()
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if err != nil {
		l.failedWrites = append(l.failedWrites, err.Error())
	} else {
		l.written = append(l.written, key)
	}
}

// report fails the test for the lookups that have failed since the last report. A write may fail, for example without a leader.
func (l *load) report(t *testing.T) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if n := len(l.failedLookups); n > 0 {
		t.Errorf("%d DNS lookups failed:\n%s", n, strings.Join(l.failedLookups[:min(n, 10)], "\n"))
	}
	if n := len(l.failedWrites); n > 0 {
		t.Logf("%d writes failed, the first with: %s", n, l.failedWrites[0])
	}
	l.failedLookups, l.failedWrites = nil, nil
}

// checkWrites fails the test if an acknowledged write is missing.
func (l *load) checkWrites(t *testing.T) { l.checkKeys(t, l.acknowledged()) }

// acknowledged returns the keys of the writes that have succeeded so far.
func (l *load) acknowledged() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.written)
}

// checkKeys fails the test if one of the load's keys is missing.
func (l *load) checkKeys(t *testing.T, written []string) {
	var stored []string
	proccluster.Eventually(t, "the load's keys are read", func() error {
		return l.site.api(t, clientAddr).Call("GET", "/v1/kv/load/?keys&consistent", nil, &stored)
	})
	t.Logf("%d writes were acknowledged", len(written))
	if lost := slices.DeleteFunc(slices.Clone(written), func(key string) bool { return slices.Contains(stored, key) }); len(lost) > 0 {
		t.Errorf("acknowledged writes are lost: %q", lost)
	}
}
