package catalogsync

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
)

// A fakeKube is an API server with paged lists, watches and Events.
type fakeKube struct {
	uid, kubeconfig string

	mu      sync.Mutex // guards the rest
	state   kubeState
	changed chan struct{} // closed and replaced on each change
	failing map[string]bool
	events  []corev1.Event
	stalls  int
	closes  int
	watches int           // that have been opened
	lists   int           // requests for a first page, without probes
	delay   time.Duration // of such a request
	oldest  int           // a watch from an earlier resource version has expired
}

type kubeState struct {
	objects map[string]json.RawMessage // by resource, namespace and name
	history []kubeEvent                // the resource version is the length
}

type kubeEvent struct {
	resource string
	Type     string          `json:"type"`
	Object   json.RawMessage `json:"object"`
}

var listKinds = map[string][2]string{
	"services":       {"v1", "ServiceList"},
	"nodes":          {"v1", "NodeList"},
	"endpointslices": {"discovery.k8s.io/v1", "EndpointSliceList"},
}

func newFakeKube(t testing.TB, uid string) *fakeKube {
	k := &fakeKube{uid: uid, kubeconfig: filepath.Join(t.TempDir(), "kubeconfig"), changed: make(chan struct{})}
	k.state.objects = map[string]json.RawMessage{}
	server := httptest.NewServer(k)
	t.Cleanup(server.Close)
	config := `{"current-context":"c","contexts":[{"name":"c","context":{"cluster":"c"}}],"clusters":[{"name":"c","cluster":{"server":%q}}]}`
	must(t, os.WriteFile(k.kubeconfig, fmt.Appendf(nil, config, server.URL), 0o600))
	return k
}

func (k *fakeKube) update(change func()) {
	k.mu.Lock()
	defer k.mu.Unlock()
	change()
	close(k.changed)
	k.changed = make(chan struct{})
}

// fail makes requests for these resources fail, and all others succeed.
func (k *fakeKube) fail(resources ...string) {
	k.update(func() {
		k.failing = map[string]bool{}
		for _, resource := range resources {
			k.failing[resource] = true
		}
	})
}

// stall makes the open watches miss all further changes.
func (k *fakeKube) stall() { k.update(func() { k.stalls++ }) }

// backup returns a function that restores the current state. Open watches stay open and silent, as they do with a restored etcd.
func (k *fakeKube) backup() (restore func()) {
	var saved kubeState
	k.update(func() { saved = kubeState{maps.Clone(k.state.objects), slices.Clone(k.state.history)} })
	return func() { k.update(func() { k.state = saved }) }
}

func (k *fakeKube) put(objects ...metav1.Object)    { k.write("MODIFIED", objects) }
func (k *fakeKube) delete(objects ...metav1.Object) { k.write("DELETED", objects) }

func (k *fakeKube) write(kind string, objects []metav1.Object) {
	k.update(func() {
		for _, object := range objects {
			resource := "nodes"
			switch object.(type) {
			case *corev1.Service:
				resource = "services"
			case *discoveryv1.EndpointSlice:
				resource = "endpointslices"
			}
			object.SetResourceVersion(strconv.Itoa(len(k.state.history) + 1))
			encoded, _ := json.Marshal(object)
			k.state.history = append(k.state.history, kubeEvent{resource, kind, encoded})
			name := resource + "/" + object.GetNamespace() + "." + object.GetName()
			k.state.objects[name] = encoded
			if kind == "DELETED" {
				delete(k.state.objects, name)
			}
		}
	})
}

// eventReasons returns "SERVICE REASON" for each Event.
func (k *fakeKube) eventReasons() []string {
	k.mu.Lock()
	defer k.mu.Unlock()
	var out []string
	for _, e := range k.events {
		out = append(out, e.InvolvedObject.Name+" "+e.Reason)
	}
	return out
}

func (k *fakeKube) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	out := json.NewEncoder(w)
	resource := path.Base(r.URL.Path)
	k.mu.Lock()
	defer k.mu.Unlock()
	switch {
	case k.failing[resource]:
		w.WriteHeader(http.StatusServiceUnavailable)
	case resource == "kube-system":
		out.Encode(corev1.Namespace{TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "Namespace"}, ObjectMeta: metav1.ObjectMeta{UID: types.UID(k.uid)}})
	case resource == "events":
		var event corev1.Event
		json.NewDecoder(r.Body).Decode(&event)
		k.events = append(k.events, event)
		out.Encode(event)
	case r.FormValue("watch") == "true":
		k.watch(w, r, resource)
	case r.FormValue("limit") != "1" && r.FormValue("continue") == "":
		k.lists++
		delay := k.delay
		k.mu.Unlock()
		time.Sleep(delay)
		k.mu.Lock()
		fallthrough
	default:
		out.Encode(k.page(r, resource))
	}
}

func (k *fakeKube) page(r *http.Request, resource string) any {
	limit, _ := strconv.Atoi(r.FormValue("limit"))
	meta := metav1.ListMeta{ResourceVersion: strconv.Itoa(len(k.state.history))}
	items := []json.RawMessage{}
	for _, name := range slices.Sorted(maps.Keys(k.state.objects)) {
		if path.Dir(name) != resource || name < r.FormValue("continue") {
			continue
		}
		if len(items) == limit {
			meta.Continue = name
			break
		}
		items = append(items, k.state.objects[name])
	}
	return map[string]any{"apiVersion": listKinds[resource][0], "kind": listKinds[resource][1], "metadata": meta, "items": items}
}

// watch is called with mu held, and releases it while it waits.
func (k *fakeKube) watch(w http.ResponseWriter, r *http.Request, resource string) {
	next, _ := strconv.Atoi(r.FormValue("resourceVersion"))
	if next < k.oldest {
		fmt.Fprintln(w, `{"type": "ERROR", "object": {"apiVersion": "v1", "kind": "Status", "status": "Failure", "reason": "Expired", "code": 410}}`)
		return
	}
	k.watches++
	stalls, closes := k.stalls, k.closes
	for r.Context().Err() == nil && !k.failing[resource] && k.closes == closes {
		for ; next < len(k.state.history); next++ {
			if event := k.state.history[next]; event.resource == resource && k.stalls == stalls {
				json.NewEncoder(w).Encode(event)
			}
		}
		w.(http.Flusher).Flush()
		changed := k.changed
		k.mu.Unlock()
		select {
		case <-changed:
		case <-r.Context().Done():
		}
		k.mu.Lock()
	}
}
