//go:build e2e && linux

package meshtraffic

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"strconv"
	"syscall"
	"testing"
	"time"

	"lictor/internal/test/kit/testport"
)

var seedFlag = flag.Uint64("seed", 0, "the seed of TestRandomFaults; 0 chooses one")

// The invariants and bounds of docs/reference/guarantees.md.
const (
	runsOnce      = "no request runs twice unless its route allows it"
	staysDenied   = "no denied request passes"
	errorsStop    = "errors stop within a bound"
	stoppedIsFree = "a stopped application costs no request"

	maxFailures    = 100 // for each fault
	recoveryStreak = 100 // successes in a row that show that errors have stopped
	routeRetries   = 2
)

// A host is one instance of api.
type host struct {
	app   application
	proxy sidecar
}

// A fault's inject function returns the function that repairs it.
type fault struct {
	name   string
	inject injector
	free   bool // no request that starts after inject returns may fail
}

type injector func(t *testing.T, h host) (repair func())

func killApplication(t *testing.T, h host) func() {
	h.app.Kill()
	return func() {
		must(t, h.app.Start())
		must(t, h.app.WaitListening(h.app.addr))
	}
}

func killProxy(t *testing.T, h host) func() {
	h.proxy.Kill()
	return func() {
		must(t, h.proxy.Start())
		must(t, h.proxy.WaitListening(h.proxy.public))
	}
}

// holdRequests makes sure that the next fault meets requests that have run. Only a restart of the application repairs it.
func holdRequests(t *testing.T, h host) func() {
	must(t, h.app.Signal(syscall.SIGUSR1))
	eventually(t, "the application holds requests", func() error { return atLeast(h.app.held(), 3) })
	return func() {}
}

func freezeApplication(t *testing.T, h host) func() {
	must(t, h.app.Freeze())
	return func() { must(t, h.app.Thaw()) }
}

func freezeProxy(t *testing.T, h host) func() {
	must(t, h.proxy.Freeze())
	return func() { must(t, h.proxy.Thaw()) }
}

// killApplicationUnnoticed lets the proxy find new requests and the end of its connections at the same time, as on a busy machine.
func killApplicationUnnoticed(t *testing.T, h host) func() {
	must(t, h.proxy.Freeze())
	repair := killApplication(t, h)
	thawed := make(chan error, 1)
	time.AfterFunc(300*time.Millisecond, func() { thawed <- h.proxy.Thaw() })
	return func() {
		must(t, <-thawed)
		repair()
	}
}

func disconnectHost(t *testing.T, h host) func() {
	in, out := dropPackets(t, "--dport", h.proxy.public), dropPackets(t, "--sport", h.proxy.public)
	return func() { in(); out() }
}

func inSequence(steps ...injector) injector {
	return func(t *testing.T, h host) func() {
		var repairs []func()
		for _, step := range steps {
			repairs = append(repairs, step(t, h))
		}
		return func() {
			for _, repair := range repairs {
				repair()
			}
		}
	}
}

// inPulses slows a host down with short repetitions of a fault.
func inPulses(random *rand.Rand, inject injector) injector {
	return func(t *testing.T, h host) func() {
		for range 4 {
			repair := inject(t, h)
			time.Sleep(time.Duration(50+random.IntN(300)) * time.Millisecond)
			repair()
			time.Sleep(time.Duration(random.IntN(50)) * time.Millisecond)
		}
		return func() {}
	}
}

func shuffledFaults(random *rand.Rand) []fault {
	faults := []fault{
		{name: "killed application", inject: killApplication, free: true},
		{name: "application killed during requests", inject: inSequence(holdRequests, killApplication), free: true},
		{name: "application killed behind a slow proxy", inject: killApplicationUnnoticed, free: true},
		{name: "frozen application", inject: freezeApplication},
		{name: "slow application", inject: inPulses(random, freezeApplication)},
		{name: "proxy killed during requests", inject: inSequence(holdRequests, killProxy, killApplication)},
		{name: "frozen proxy", inject: freezeProxy},
		{name: "slow proxy", inject: inPulses(random, freezeProxy)},
		{name: "dead host", inject: inSequence(disconnectHost, killProxy, killApplication)},
		{name: "disconnected host", inject: disconnectHost},
		{name: "host that loses packets", inject: inPulses(random, disconnectHost)},
	}
	random.Shuffle(len(faults), func(i, j int) { faults[i], faults[j] = faults[j], faults[i] })
	return faults
}

// TestRandomFaults injects each fault into one of three instances. Their health checks keep passing, so only the proxies protect
// the client. The seed decides the order, the instances, the pauses and the requests, but not how processes are scheduled.
func TestRandomFaults(t *testing.T) {
	t.Parallel()
	seed := cmp.Or(*seedFlag, rand.Uint64())
	t.Logf("to repeat this run: make e2e SUITE=mesh RUN=TestRandomFaults SEED=%d", seed)
	for protocol, newSender := range map[string]func(*testing.T, string) sender{"http": httpSender, "grpc": grpcSender} {
		t.Run(protocol, func(t *testing.T) {
			t.Parallel()
			m := startMesh(t, options{protocol: protocol, withoutPortCheck: true})
			m.permit("web", denyAdmin)
			m.write(`Kind = "service-router", Name = "api", Routes = [
				{ Match { HTTP { PathExact = %q } }, Destination { NumRetries = %d, RetryOn = ["reset"] } }]`, retriedPath, routeRetries)
			var hosts []host
			for _, id := range []string{"api-0", "api-1", "api-2"} {
				port := testport.Reserve(t)
				h := host{startApplication(t, id, protocol, port), m.startAPI(id, port)}
				must(t, h.proxy.WaitListening(h.proxy.public))
				hosts = append(hosts, h)
			}
			web := m.startWeb()
			tr := startTraffic(t, newSender(t, web.upstream), seed)
			defer checkDeliveries(t, tr, hosts)

			random := rand.New(rand.NewPCG(seed, 0))
			for _, f := range shuffledFaults(random) {
				awaitHealthyTraffic(t, tr, hosts)
				time.Sleep(time.Duration(random.IntN(100)) * time.Millisecond)
				checkFault(t, tr, f, hosts[random.IntN(len(hosts))])
				must(t, web.Restart()) // kills the calling proxy under traffic, and ends the ejection
			}
		})
	}
}

func awaitHealthyTraffic(t *testing.T, tr *traffic, hosts []host) {
	t.Helper()
	first := tr.next()
	var before []int
	for _, h := range hosts {
		before = append(before, len(h.app.received()))
	}
	eventually(t, "all instances serve requests", func() error {
		if failures, found := tr.failuresBeforeStreak(first, 30); !found {
			return fmt.Errorf("too few requests succeed: %v", failures[max(0, len(failures)-3):])
		}
		var errs []error
		for i, h := range hosts {
			errs = append(errs, atLeast(len(h.app.received())-before[i], 3))
		}
		return errors.Join(errs...)
	})
}

func checkFault(t *testing.T, tr *traffic, f fault, h host) {
	t.Helper()
	tr.patient.Store(f.free)
	first := tr.next()
	repair := f.inject(t, h)
	injected := tr.next()
	var before, after []error
	eventually(t, errorsStop+": "+f.name, func() error {
		var recovered bool
		after, recovered = tr.failuresBeforeStreak(injected, recoveryStreak)
		if recovered || len(after) > maxFailures {
			return nil
		}
		return fmt.Errorf("%d requests have failed, and %d have started", len(after), tr.next()-injected)
	})
	for _, r := range tr.since(first)[:injected-first] {
		if r.err != nil {
			before = append(before, r.err)
		}
	}
	failures := append(before, after...)
	t.Logf("%s (%s): %d requests failed", f.name, h.app.Name, len(failures))
	if f.free && len(after) > 0 {
		t.Errorf("violated %q: %s: %d later requests failed, first %v", stoppedIsFree, f.name, len(after), after[0])
	}
	if len(failures) > maxFailures {
		t.Errorf("violated %q: %s: over %d requests failed, last %v", errorsStop, f.name, maxFailures, failures[len(failures)-1])
	}
	if t.Failed() {
		t.FailNow()
	}
	repair()
}

// checkDeliveries stops the traffic, and compares it with the requests that the applications have logged.
func checkDeliveries(t *testing.T, tr *traffic, hosts []host) {
	tr.stop()
	runs := map[string]int{}
	for _, h := range hosts {
		for _, id := range h.app.received() {
			runs[id]++
		}
	}
	requests, retried := tr.since(0), 0
	for id, r := range requests {
		switch n := runs[strconv.Itoa(id)]; {
		case r.path == deniedPath && n > 0:
			t.Fatalf("violated %q: request %d reached an application", staysDenied, id)
		case r.path == plainPath && n > 1, n > 1+routeRetries:
			t.Fatalf("violated %q: request %d, %s with %d bytes, ran %d times", runsOnce, id, r.path, r.size, n)
		case errors.Is(r.err, errCorrupt):
			t.Fatalf("request %d: %v", id, r.err)
		case r.path != deniedPath && r.err == nil && n == 0:
			t.Fatalf("request %d succeeded, but no application logged it", id)
		case n > 1:
			retried++
		}
	}
	t.Logf("%d requests, of which %d ran again as their route allows", len(requests), retried)
}
