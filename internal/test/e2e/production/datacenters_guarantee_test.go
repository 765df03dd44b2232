//go:build e2e && linux

package production

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"lictor/internal/enrollment"
	"lictor/internal/test/kit/proccluster"
)

// The bounds of guarantee 14, with a margin for a busy machine. See also catchUpLimit.
const (
	failoverLimit    = 4 * time.Second // guaranteed: 1 s and one request. A server needs about 5 s to notice the outage
	unreachableLimit = 20 * time.Second
)

const dc2Client, dc2LateClient = "10.1.0.11", "10.1.0.12"

// An outage is a federation whose applications run in dc2, at its client agent.
type outage struct {
	*federation
	primaries, secondaries []string // the servers of dc1 and dc2
	appToken               string   // global
	jwt                    string   // for the auth method of dc2
}

// TestDatacentersFailSeparately checks guarantee 14. The replicas in dc2 and dc3 are watched throughout.
func TestDatacentersFailSeparately(t *testing.T) {
	inParallel(t, func(t *testing.T) {
		o := &outage{primaries: []string{dc1, "10.0.0.2", "10.0.0.3"}, secondaries: []string{dc2, "10.1.0.2", "10.1.0.3"}}
		o.federation = startFederation(t, "-cert-lifetime=2m", slices.Concat(o.primaries[1:], o.secondaries, []string{dc2Client, dc2LateClient, dc3})...)
		step(t, "Add", func(t *testing.T) {
			o.enroll(t, dc1, "server", o.primaries[1:]...)
			o.addDatacenter(t, dc2)
			o.addDatacenter(t, dc3)
			o.enroll(t, dc2, "server", o.secondaries[1:]...)
			o.enroll(t, dc2, "client", dc2Client)
			o.deploy(t)
			o.awaitHealthy(t, dc1, dc2Client, dc3)
		})
		replicas := o.watchReplicas(t, dc2Client, dc3)
		for _, s := range []struct {
			name string
			run  func(*testing.T)
		}{
			{"Rotations", o.rotateUnderLoad},
			{"PrimaryCutOff", o.cutOffPrimary},
			{"PrimaryFrozen", o.freezePrimary},
			{"OneLinkCut", o.cutOneLink},
			{"SecondaryCutOff", o.cutOffSecondary},
			{"PrimaryLeaderless", o.losePrimaryQuorum},
			{"PrimaryEmpty", o.emptyPrimary},
		} {
			step(t, s.name, func(t *testing.T) {
				s.run(t)
				replicas.check(t)
			})
		}
	})
}

// rotateUnderLoad rotates the shared keys while the WAN works. No request may fail, within a datacenter or between two.
func (o *outage) rotateUnderLoad(t *testing.T) {
	defer repeat(func() {
		if err := errors.Join(o.localWork(dc2Client), o.writeAcross([]string{dc1, dc2Client, dc3})); err != nil {
			t.Errorf("during the rotations: %v", err)
		}
	})()
	o.rotateSharedKeys(t, dc2Client, dc3)
}

// repeat calls fn once a second in the background, until stop is called.
func repeat(fn func()) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		for ticks := time.Tick(time.Second); ctx.Err() == nil; <-ticks {
			fn()
		}
	})
	return func() { cancel(); running.Wait() }
}

// cutOffPrimary puts dc1 into a black hole, during which the servers of dc2 restart.
func (o *outage) cutOffPrimary(t *testing.T) {
	revoked := o.newReplicatedToken(t)
	o.cutOff(1, true)
	o.checkSilentPrimary(t)
	o.restart(t, o.secondaries...)
	o.awaitFailover(t, "dc3") // the servers have rejoined the WAN
	o.checkSilentPrimary(t)
	o.on(t, dc1, "lictor acl token delete -accessor-id="+revoked.AccessorID)
	proccluster.Must(t, o.callAs(revoked.SecretID, dc2, "GET", "/v1/acl/token/self", nil, nil))
	o.cutOff(1, false)
	o.checkCatchUp(t, revoked)
}

// freezePrimary stops the processes of dc1, whose kernels still accept connections.
func (o *outage) freezePrimary(t *testing.T) {
	o.awaitFailover(t, "dc1")
	for _, addr := range o.primaries {
		proccluster.Must(t, o.hosts[addr].agent().Freeze())
	}
	o.checkSilentPrimary(t)
	for _, addr := range o.primaries {
		proccluster.Must(t, o.hosts[addr].agent().Thaw())
	}
	o.awaitConnected(t, dc1, dc2Client, dc3)
}

// checkSilentPrimary sends its first requests at the same time, so that none profits from the timeout of another.
func (o *outage) checkSilentPrimary(t *testing.T) {
	var requests sync.WaitGroup
	requests.Go(func() { bounded(t, "the failover to dc3", failoverLimit, func() error { return o.failsOverTo("dc3") }) })
	requests.Go(func() { o.checkUnreachable(t, "GET", "/v1/kv/global/color?dc=dc1", nil) })
	requests.Go(func() { o.checkUnreachable(t, "PUT", "/v1/acl/policy", `{"Name": "unreachable"}`) })
	requests.Go(func() { bounded(t, "local work", proccluster.Timeout, func() error { return o.localWork(dc2Client) }) })
	requests.Wait()
	bounded(t, "the next failover", failoverLimit, func() error { return o.failsOverTo("dc3") })
	proccluster.Must(t, o.localWork(dc2Client))
}

// cutOneLink expects dc3 to relay between dc2 and dc1.
func (o *outage) cutOneLink(t *testing.T) {
	o.awaitFailover(t, "dc1")
	o.wan.SetCut(1, 2, true)
	measure(t, "dc3 relays a request from dc2 to dc1", unreachableLimit, func() error {
		return o.call(dc2Client, "GET", "/v1/kv/global/color?dc=dc1", nil, nil)
	})
	o.wan.SetCut(1, 2, false)
}

// cutOffSecondary puts dc2 into a black hole, in which it restarts and misses both rotations.
func (o *outage) cutOffSecondary(t *testing.T) {
	revoked, oldCA, oldKeys := o.newReplicatedToken(t), o.on(t, dc1, "lictor cluster ca"), o.wanKeys(t, dc1)
	o.cutOff(2, true)
	o.checkUnreachable(t, "GET", "/v1/kv/global/color?dc=dc3", nil)
	proccluster.Must(t, o.localWork(dc2Client))
	o.on(t, dc1, "lictor acl token delete -accessor-id="+revoked.AccessorID)

	agents := append([]string{dc2Client}, o.secondaries...)
	o.kill(agents...)
	o.start(t, agents...)
	measure(t, "local work succeeds after a restart of all agents", proccluster.Timeout, func() error { return o.localWork(dc2Client) })
	o.enroll(t, dc2, "client", dc2LateClient)
	proccluster.Eventually(t, "the new host is in the catalog, which a session needs", func() error {
		var node *struct{}
		if err := o.call(dc2LateClient, "GET", "/v1/catalog/node/"+hostName(dc2LateClient), nil, &node); err != nil || node != nil {
			return err
		}
		return errors.New("it is missing")
	})
	proccluster.Must(t, o.localWork(dc2LateClient))
	expiry := o.certificateExpiry(t)

	o.refuses(t, dc1, o.page.rotateWAN, "WAN key: dc2.")
	o.on(t, dc1, o.page.rotateWAN+" -force")
	o.on(t, dc1, rotateCA+"trust")
	o.refuses(t, dc1, rotateCA+"switch", "dc2")
	o.on(t, dc1, rotateCA+"switch -force")
	o.awaitStatus(t, dc3, "has switched", func(s enrollment.Status) bool { return s.Rotation == enrollment.StepSwitch })
	o.refuses(t, dc1, rotateCA+"finish", "dc2")
	o.on(t, dc1, rotateCA+"finish -force")
	o.awaitConnected(t, dc1, dc3)
	measure(t, "dc2 has renewed a certificate", proccluster.Timeout, proccluster.True(func() bool { return o.certificateExpiry(t).After(expiry) }))
	proccluster.Must(t, o.localWork(dc2Client))

	ca := o.awaitStatus(t, dc1, "has finished the rotation", func(s enrollment.Status) bool { return s.Rotation == "" }).CAHash
	o.cutOff(2, false)
	o.awaitStatus(t, dc2, "catches up with the rotation", func(s enrollment.Status) bool { return s.CAHash == ca && s.Rotation == "" })
	o.checkCatchUp(t, revoked)
	o.awaitHealthy(t, dc1, dc2Client, dc3)
	o.expectRotated(t, oldCA, oldKeys, dc2Client, dc2LateClient, dc3)
}

// certificateExpiry returns when the HTTPS certificate of the client agent of dc2 expires.
func (o *outage) certificateExpiry(t *testing.T) time.Time {
	api, err := newAPI(dc2Client, o.hosts[dc2Client].path("/run/lictor/ca.pem"), "")
	proccluster.Must(t, err)
	defer api.HTTP.CloseIdleConnections()
	response, err := api.HTTP.Get(api.URL + "/v1/status/leader")
	proccluster.Must(t, err)
	defer response.Body.Close()
	return response.TLS.PeerCertificates[0].NotAfter
}

// losePrimaryQuorum leaves dc1 with one of its three servers, until the secondaries have asked that one.
func (o *outage) losePrimaryQuorum(t *testing.T) {
	o.kill(o.primaries[1:]...)
	for _, addr := range []string{dc2, dc3} {
		o.awaitStatus(t, addr, "fails to follow the primary", func(s enrollment.Status) bool { return s.SyncError != "" })
	}
	proccluster.Must(t, o.localWork(dc2Client))
	o.start(t, o.primaries[1:]...)
	o.awaitHealthy(t, dc1, dc2Client, dc3)
}

// emptyPrimary replaces dc1 with a new cluster of the same name, at the same address.
func (o *outage) emptyPrimary(t *testing.T) {
	o.kill(o.primaries...)
	o.on(t, dc1, `sudo find /var/lib/lictor -mindepth 1 -delete
		sudo lictor cluster create -output-dir=empty
		export CONSUL_HTTP_TOKEN=$(cat empty/management.token)
		`+o.page.token)
	for _, addr := range []string{dc2, dc3} {
		o.awaitStatus(t, addr, "refuses the new cluster's certificate", func(s enrollment.Status) bool { return strings.Contains(s.SyncError, "certificate") })
	}
	proccluster.Must(t, o.localWork(dc2Client))
}

// bounded fails the test unless one request succeeds within limit, and logs how long it took. Any goroutine may call it.
func bounded(t *testing.T, description string, limit time.Duration, request func() error) {
	t.Helper()
	start := time.Now()
	err := request()
	took := time.Since(start)
	t.Logf("%s took %.1f s", description, took.Seconds())
	if err != nil || took > limit {
		t.Errorf("%s should succeed within %s, and took %s with the error %v", description, limit, took, err)
	}
}

// checkUnreachable checks that a request in dc2 that needs a silent datacenter gets an error status in time.
func (o *outage) checkUnreachable(t *testing.T, method, path string, body any) {
	t.Helper()
	bounded(t, "the failure of "+method+" "+path, unreachableLimit, func() error {
		if err := o.call(dc2Client, method, path, body, nil); statusCode(err) < http.StatusInternalServerError {
			return errors.Join(errors.New("want a status of 500 or more"), err)
		}
		return nil
	})
}

// failsOverTo executes the prepared query of dc2, which has no instance of its service.
func (o *outage) failsOverTo(datacenter string) error {
	var result struct {
		Datacenter string
		Nodes      []any
	}
	err := o.callAs(o.appToken, dc2Client, "GET", "/v1/query/db/execute", nil, &result)
	if err == nil && (result.Datacenter != datacenter || len(result.Nodes) != 1) {
		return fmt.Errorf("got %d instances in %s, want one in %s", len(result.Nodes), result.Datacenter, datacenter)
	}
	return err
}

func (o *outage) awaitFailover(t *testing.T, datacenter string) {
	t.Helper()
	measure(t, "the prepared query returns the instance in "+datacenter, catchUpLimit, func() error { return o.failsOverTo(datacenter) })
}

type aclToken struct{ AccessorID, SecretID string }

// newReplicatedToken returns a new global token that every server of dc2 has used.
func (o *outage) newReplicatedToken(t *testing.T) (token aclToken) {
	o.awaitFailover(t, "dc1")
	proccluster.Must(t, o.call(dc1, "PUT", "/v1/acl/token", `{"Policies": [{"Name": "app"}]}`, &token))
	for _, addr := range o.secondaries {
		proccluster.Eventually(t, addr+" has the token", func() error {
			return errors.Join(o.call(addr, "GET", "/v1/acl/token/"+token.AccessorID+"?stale", nil, nil),
				o.callAs(token.SecretID, addr, "GET", "/v1/kv/global/color?stale", nil, nil))
		})
	}
	return token
}

// checkCatchUp checks that requests work again, and that every server of dc2 refuses a token that dc1 has deleted.
func (o *outage) checkCatchUp(t *testing.T, revoked aclToken) {
	measure(t, "requests work and dc2 refuses the deleted token", catchUpLimit, func() error {
		for _, addr := range o.secondaries {
			if err := o.callAs(revoked.SecretID, addr, "GET", "/v1/kv/global/color?stale", nil, nil); statusCode(err) != http.StatusForbidden {
				return errors.Join(fmt.Errorf("%s does not refuse the token", addr), err)
			}
		}
		return o.writeAcross([]string{dc1, dc2Client, dc3})
	})
}

// A replicaWatch reads replicated data that its source never changes. The responses include Raft indexes, so they also differ if
// the data was deleted and replicated again between two reads.
type replicaWatch struct {
	f    *federation
	want map[replica]string

	mu     sync.Mutex // guards the rest
	reads  int
	losses []error
}

type replica struct{ addr, path string }

// watchReplicas reads a policy, a role, a token, a config entry and a key through the agents until the test ends.
func (o *outage) watchReplicas(t *testing.T, addrs ...string) *replicaWatch {
	w := &replicaWatch{f: o.federation, want: map[replica]string{}}
	for _, addr := range addrs {
		for _, path := range []string{"acl/policy/name/app", "acl/role/name/app", "acl/token/" + appAccessor, "config/service-defaults/db", "kv/global/color"} {
			var body string
			proccluster.Eventually(t, addr+" has "+path, func() error { return o.call(addr, "GET", "/v1/"+path, nil, &body) })
			w.want[replica{addr, "/v1/" + path}] = body
		}
	}
	t.Cleanup(repeat(func() { _ = w.read() })) // an agent may be restarting
	return w
}

// read records each replica that is missing or changed. It returns the errors of those that it could not read.
func (w *replicaWatch) read() (failures error) {
	for r, want := range w.want {
		var got string
		err := w.f.call(r.addr, "GET", r.path, nil, &got)
		if code := statusCode(err); err != nil && code != http.StatusForbidden && code != http.StatusNotFound {
			failures = errors.Join(failures, err)
			continue
		}
		w.mu.Lock()
		w.reads++
		if got != want {
			w.losses = append(w.losses, errors.Join(fmt.Errorf("%s: %v returned %q, want %q", time.Now().Format(time.TimeOnly), r, got, want), err))
		}
		w.mu.Unlock()
	}
	return failures
}

// check reads every replica once more, and fails the test if any read so far found a loss.
func (w *replicaWatch) check(t *testing.T) {
	proccluster.Eventually(t, "every replica is read", w.read)
	w.mu.Lock()
	defer w.mu.Unlock()
	t.Logf("%d reads of replicas so far", w.reads)
	if len(w.losses) > 0 {
		t.Errorf("%d reads found a replica missing or changed, first: %v", len(w.losses), w.losses[0])
	}
}
