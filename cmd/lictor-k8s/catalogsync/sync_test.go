package catalogsync

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"lictor/internal/apiclient"
)

// webWorld returns a world with the Service web, which has two ready pods.
func webWorld(t *testing.T) *world {
	t.Parallel()
	w := newWorld(t)
	w.kube.put(kubeService("web"), kubeSlice("web", "10.0.0.1", "10.0.0.2"))
	return w
}

const bothPassing = "10.0.0.1 passing, 10.0.0.2 passing"

func (w *world) awaitEvents(want ...string) {
	w.Helper()
	poll(func() bool { return len(w.kube.eventReasons()) >= len(want) })
	if got := w.kube.eventReasons(); !slices.Equal(got, want) {
		w.Fatalf("got the Events %q, want %q", got, want)
	}
}

func TestLifecycleAndIdleness(t *testing.T) {
	w := webWorld(t)
	w.kube.put(kubeService("dual", "service-tags=a", "service-weight=5"), kubeSlice("dual", "10.0.1.1 pod=a zone=eu-a", "10.0.1.2 unready"))
	six := kubeSlice("dual", "fd00::1 pod=a")
	six.Name += "-six"
	w.kube.put(six)
	r := w.start()
	w.await("web-app", bothPassing)
	w.kube.put(kubeSlice("web", "10.0.0.1 terminating", "10.0.0.3"))
	w.await("web-app", "10.0.0.1 critical, 10.0.0.3 passing")
	w.kube.delete(kubeService("web"))
	w.await("web-app", "")

	r.stop()
	w.expect(markerName, critical)
	w.expect("dual-app", "10.0.1.1 passing, 10.0.1.2 critical")
	r = w.start("-session-ttl=4s")
	r.awaitMetric("instances 2")
	w.expect(markerName, passing)
	w.awaitRegistered()
	writes, requests := r.writes.Load(), r.requests.Load()
	w.eventually("some idle time", func() bool { return r.requests.Load() > requests+8 })
	r.awaitMetric(`transactions_total{result="ok"} 0`)
	if r.writes.Load() != writes {
		t.Error("an idle sync wrote")
	}
}

func TestIncompleteListsAndOutageRemoveNothing(t *testing.T) {
	w := webWorld(t)
	r := w.start()
	w.await("web-app", bothPassing)
	r.stop()
	for _, resource := range []string{"services", "endpointslices", "nodes"} {
		w.kube.fail(resource)
		r = w.start()
		w.eventually("the probe to fail", func() bool {
			probe := fetch(r.listen, "/health/ready")
			return strings.Count(probe, "watch Kubernetes") == 1 && strings.Contains(probe, resource+": the server is currently unable")
		})
		r.stop()
		if r.writes.Load() > 0 {
			t.Errorf("wrote without a list of %s", resource)
		}
	}
	w.kube.fail()
	r = w.start("-session-ttl=1s")
	r.awaitMetric("instances 2")
	w.kube.fail("nodes")
	r.awaitMetric("removals_paused 1")
	w.kube.put(kubeSlice("web", "10.0.0.1"))
	w.await(markerName, critical)
	w.expect("web-app", bothPassing)
	w.kube.fail()
	w.await("web-app", "10.0.0.1 passing")
}

func TestRestoredKubernetesPostponesRemovals(t *testing.T) {
	w := webWorld(t)
	restore := w.kube.backup()
	for range 10 {
		w.kube.put(kubeService("new"), kubeSlice("new", "10.0.1.1"), kubeSlice("web", "10.0.0.1", "10.0.0.2", "10.0.0.3"))
	}
	r := w.start()
	w.await("new-app", "10.0.1.1 passing")
	r.awaitMetric("pending_services 0") // the first sync also has two pending Services
	restore()
	r.awaitMetric("removals_paused 1")
	r.awaitMetric("pending_services 2")
	r.awaitMetric("ready 1")
	w.expect("web-app", bothPassing+", 10.0.0.3 passing")
	w.kube.put(kubeSlice("web", "10.0.0.1"))
	w.await("web-app", "10.0.0.1 passing")
	w.expect("new-app", "10.0.1.1 passing")
	r.awaitMetric("removals_paused 1")
}

func TestRepair(t *testing.T) {
	w := webWorld(t)
	r := w.start()
	awaitIdle := func() { w.eventually("blocking queries", func() bool { return r.blocked.Load() == 2 }) }
	w.await("web-app", bothPassing)
	res, err := w.admin.Do(t.Context(), apiclient.Request{Method: http.MethodGet, Path: "/v1/snapshot"})
	must(t, err)
	defer res.Body.Close()
	snapshot, err := io.ReadAll(res.Body)
	must(t, err)
	const want = "10.0.0.2 critical, 10.0.0.3 passing"
	w.kube.put(kubeSlice("web", "10.0.0.2 unready", "10.0.0.3"))
	w.await("web-app", want)

	awaitIdle()
	w.call("/v1/snapshot", nil, "%s", snapshot)
	w.await("web-app", want)
	var found []struct{ ServiceID string }
	must(t, w.admin.Get(t.Context(), "/v1/catalog/service/web-app", nil, &found))
	awaitIdle()
	w.call("/v1/catalog/deregister", nil, `{"Node": "k8s-sync", "ServiceID": %q}`, found[0].ServiceID)
	w.await("web-app", want)
	awaitIdle()
	w.call("/v1/catalog/deregister", nil, `{"Node": "k8s-sync", "CheckID": %q}`, readinessID(found[0].ServiceID))
	w.call("/v1/catalog/deregister", nil, `{"Node": "k8s-sync", "CheckID": %q}`, readinessID(found[1].ServiceID))
	w.await("web-app", want)
	w.call("/v1/catalog/deregister", nil, `{"Node": "k8s-sync"}`)
	w.await("web-app", want)
}

func TestSecondClusterIsRefused(t *testing.T) {
	w := webWorld(t)
	first := w.start()
	w.await("web-app", bothPassing)
	first.stop()
	west := *w
	west.kube = newFakeKube(t, "west")
	west.kube.put(kubeService("web"), kubeSlice("web", "10.9.0.1"))
	second := west.start("-take-over")
	second.awaitMetric("node_conflict 1")
	if probe := fetch(second.listen, "/health/ready"); !strings.Contains(probe, `cluster "east"`) || second.writes.Load() > 0 {
		t.Errorf("the second cluster sent %d writes, and reports %q", second.writes.Load(), probe)
	}
	w.expect("web-app", bothPassing)
	w.call("/v1/catalog/deregister", nil, `{"Node": "k8s-sync"}`)
	w.await("web-app", "10.9.0.1 passing")
}

func TestTakeOver(t *testing.T) {
	w := webWorld(t)
	w.register("web-1", "10.0.0.1", "k8s", critical)
	w.register("web-gone", "10.0.0.9", "k8s", passing)
	w.register("web-west", "10.9.0.1", "west", passing)
	r := w.start()
	const want = bothPassing + ", 10.0.0.9 passing, 10.9.0.1 passing"
	w.await("web-app", want)
	w.register("web-1", "10.0.0.1", "k8s", critical) // consul-k8s still runs
	w.register("web-2", "10.0.0.2", "k8s", passing)
	w.await("web-app", want)
	r.awaitMetric("unowned_instances 1")
	r.stop()
	w.start("-take-over")
	w.await("web-app", bothPassing+", 10.9.0.1 passing")
	var node nodeServices
	must(t, w.admin.Get(t.Context(), "/v1/catalog/node-services/k8s-sync", nil, &node))
	var ids []string
	for _, i := range node.Services {
		ids = append(ids, i.ID)
	}
	if slices.Sort(ids); !slices.Equal(ids, []string{markerName, "web-1", "web-2", "web-west"}) {
		t.Errorf("the node has %q, want the IDs from consul-k8s", ids)
	}
}

func TestFrozenLeaderCannotWrite(t *testing.T) {
	w := webWorld(t)
	frozen := w.start("-session-ttl=2s")
	w.await("web-app", bothPassing)
	delayed := make(chan []byte, 1)
	frozen.intercept.Store(new(func(_ http.ResponseWriter, r *http.Request, body []byte) bool {
		if bytes.Contains(body, []byte("/readiness")) && len(delayed) == 0 {
			delayed <- body
		}
		<-r.Context().Done()
		return true
	}))
	w.kube.put(kubeSlice("web", "10.0.0.1 unready", "10.0.0.2"))
	stale := <-delayed
	w.kube.put(kubeSlice("web", "10.0.0.1", "10.0.0.2"))
	w.start().awaitMetric("leader 1")
	frozen.awaitMetric("leader 0")
	err := w.admin.Call(t.Context(), apiclient.Request{Method: http.MethodPut, Path: "/v1/txn", Body: bytes.NewReader(stale)}, nil)
	if !apiclient.HasStatus(err, http.StatusConflict) {
		t.Errorf("the former leader's transaction returned %v, want 409", err)
	}
	frozen.intercept.Store(nil)
}

func TestCriticalAfter(t *testing.T) {
	w := webWorld(t)
	first := w.start("-critical-after=6s", "-session-ttl=2s")
	hasCheck := func() bool {
		var checks []check
		must(t, w.admin.Get(t.Context(), "/v1/health/node/k8s-sync", nil, &checks))
		return slices.ContainsFunc(checks, func(c check) bool { return c.CheckID == expiryName })
	}
	w.eventually("the node check", hasCheck)
	second := w.start("-critical-after=6s", "-session-ttl=2s")
	second.awaitMetric("ready 1")
	first.stop()
	w.expect("web-app", bothPassing)
	second.awaitMetric("instances 2")
	second.stop()
	w.expect("web-app", bothPassing)
	w.await("web-app", "10.0.0.1 critical, 10.0.0.2 critical")
	third := w.start("-critical-after=6s", "-session-ttl=2s")
	w.await("web-app", bothPassing)
	third.stop()
	w.start()
	w.eventually("the removal of the node check", func() bool { return !hasCheck() })
}

func TestLeaderThatCannotReadResigns(t *testing.T) {
	w := webWorld(t)
	r := w.start("-session-ttl=1s")
	w.await("web-app", bothPassing)
	r.intercept.Store(new(func(rw http.ResponseWriter, r *http.Request, _ []byte) bool {
		failed := strings.HasPrefix(r.URL.Path, "/v1/health/")
		if failed {
			rw.WriteHeader(http.StatusInternalServerError)
		}
		return failed
	}))
	r.awaitMetric("leader 0")
	w.await(markerName, critical)
	writes, requests := r.writes.Load(), r.requests.Load()
	w.eventually("more attempts to lead", func() bool { return r.requests.Load() > requests+10 })
	if r.writes.Load() != writes {
		t.Error("a replica that cannot read the catalog took the lock again, which hides the outage")
	}
	w.expect("web-app", bothPassing)
}

func TestNewLeaderDoesNotTrustItsCache(t *testing.T) {
	w := webWorld(t)
	first := w.start()
	w.await("web-app", bothPassing)
	w.start().awaitMetric("ready 1")
	w.kube.stall()
	w.kube.put(kubeSlice("web", "10.0.0.3"))
	first.stop()
	w.await("web-app", "10.0.0.3 passing")
}

func TestInvalidAnnotationKeepsHealth(t *testing.T) {
	w := webWorld(t)
	w.kube.put(kubeService("web", "service-name=shop"))
	r := w.start()
	w.await("shop", bothPassing)
	r.stop()
	w.kube.put(kubeService("web", "service-name=a b"))
	w.start()
	w.awaitEvents("web " + reasonInvalid)
	w.kube.put(kubeSlice("web", "10.0.0.2 unready", "10.0.0.3"))
	w.await("shop", "10.0.0.2 critical, 10.0.0.3 passing")
	w.expect("web-app", "")
	w.awaitEvents("web " + reasonInvalid)
}

func TestSizeQuota(t *testing.T) {
	w := webWorld(t)
	w.call("/v1/operator/quota/web", nil, `{"ServicePrefix": "web", "MaxInstances": 3}`)
	w.kube.put(kubeSlice("web", "10.0.0.1", "10.0.0.2", "10.0.0.3", "10.0.0.4", "10.0.0.5"), kubeService("zoo"), kubeSlice("zoo", "10.0.1.1"))
	r := w.start()
	w.await("zoo-app", "10.0.1.1 passing")
	w.awaitEvents("web " + reasonRefused)
	w.expect("web-app", bothPassing+", 10.0.0.3 passing")
	w.kube.put(kubeSlice("web", "10.0.0.2 unready", "10.0.0.3", "10.0.0.4", "10.0.0.5"))
	w.await("web-app", "10.0.0.2 critical, 10.0.0.3 passing, 10.0.0.4 passing")
	r.awaitMetric("failed_services 1")
	w.kube.put(kubeSlice("web", "10.0.0.3", "10.0.0.4"))
	r.awaitMetric("failed_services 0")
}

func TestWithdrawalsPassARateQuota(t *testing.T) {
	w := webWorld(t)
	accessor := w.grant("")
	r := w.start()
	w.await("web-app", bothPassing)
	w.awaitRegistered()
	w.call("/v1/operator/quota/rate", nil, `{"AccessorID": %q, "MaxWriteRate": 0.001}`, accessor)
	w.kube.put(kubeService("a"), kubeSlice("a", "10.0.1.1"))
	w.await("a-app", "10.0.1.1 passing") // uses the burst
	w.kube.put(kubeService("b"), kubeSlice("b", "10.0.1.2"))
	r.awaitMetric(`transactions_total{result="error"} 1`)
	w.kube.put(kubeSlice("web", "10.0.0.1 unready"))
	w.await("web-app", "10.0.0.1 critical")
	r.awaitMetric(`transactions_total{result="error"} 1`)
	w.expect("b-app", "")
}

func TestChangedTokenAndDenial(t *testing.T) {
	w := webWorld(t)
	r := w.start()
	w.await("web-app", bothPassing)
	w.grant(`service "web-app" { policy = "deny" }`)
	w.kube.put(kubeService("zoo"), kubeSlice("zoo", "10.0.1.1"))
	w.await("zoo-app", "10.0.1.1 passing")
	r.awaitMetric("catalog_filtered 1")
	w.awaitEvents("web " + reasonRefused)
	w.expect("web-app", bothPassing)
	w.kube.put(kubeSlice("web", "10.0.0.1 unready", "10.0.0.2"))
	w.await("web-app", "10.0.0.2 passing")
	w.grant("")
	w.await("web-app", "10.0.0.1 critical, 10.0.0.2 passing")
	r.awaitMetric("failed_services 0")
}

func TestChangesOvertakeABacklog(t *testing.T) {
	w := webWorld(t)
	r := w.start()
	w.await("web-app", bothPassing)
	r.stop()
	for i := range 600 { // more than one page
		name := fmt.Sprint("a", i)
		w.kube.put(kubeService(name), kubeSlice(name, "10.0.1.1"))
	}
	var transactions, withdrawnAfter atomic.Int64
	turnUnready := sync.OnceFunc(func() { w.kube.put(kubeSlice("web", "10.0.0.1 unready", "10.0.0.2")) })
	w.kube.fail("nodes")
	r = w.start()
	r.intercept.Store(new(func(_ http.ResponseWriter, _ *http.Request, body []byte) bool {
		switch {
		case bytes.Contains(body, []byte(`"Status":"critical"`)):
			withdrawnAfter.Store(transactions.Load())
		case bytes.Contains(body, []byte("/readiness")):
			transactions.Add(1)
			turnUnready()
			time.Sleep(100 * time.Millisecond) // a slow server
		}
		return false
	}))
	w.kube.fail()
	r.awaitMetric("instances 602")
	w.await("web-app", "10.0.0.1 critical, 10.0.0.2 passing")
	if withdrawnAfter.Load() == transactions.Load() {
		t.Errorf("the unready pod waited for all %d transactions of the backlog", transactions.Load())
	}
}
