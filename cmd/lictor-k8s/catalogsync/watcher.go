package catalogsync

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"strconv"
	"sync/atomic"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/rest"

	"lictor/internal/retry"
)

const (
	pageSize = 500
	// A watch lasts between one and two times watchDuration.
	watchDuration = 30 * time.Minute
)

var (
	errRelisting = errors.New("waiting for a complete list")
	errRestored  = errors.New("the resource version went backwards")
)

// A watcher lists and watches one resource of API type In, and stores it as Out. Unlike client-go's reflector, it reports when it is
// disconnected, and notices a restored etcd.
type watcher[In metav1.Object, Out any] struct {
	source   *source
	client   *rest.RESTClient
	resource string
	strip    func(In) *Out
	objects  map[key]*Out
	// changed is called with source.mu held. before or after is nil if the object was created or deleted.
	changed func(k key, before, after *Out, live bool)
	version atomic.Uint64 // of the last list or event
}

func newWatcher[In metav1.Object, Out any](s *source, client *rest.RESTClient, resource string, strip func(In) *Out, objects map[key]*Out,
	changed func(key, *Out, *Out, bool)) *watcher[In, Out] {
	return &watcher[In, Out]{source: s, client: client, resource: resource, strip: strip, objects: objects, changed: changed}
}

// run lists again after every watch. A resumed watch would miss a restore if the resource version had caught up in the meantime.
func (w *watcher[In, Out]) run(ctx context.Context) {
	backoff := newBackoff(w.source.renewInterval())
	for ctx.Err() == nil {
		began := time.Now()
		err := w.listAndWatch(ctx)
		w.source.setFailure(w.resource, cmp.Or(err, errRelisting))
		if err != nil && ctx.Err() == nil && !errors.Is(err, errRelisting) {
			w.source.log.Warn("failed to watch Kubernetes; removals are paused", "resource", w.resource, "error", err)
		}
		if time.Since(began) > backoff.Max {
			backoff.Reset()
		}
		_ = backoff.Sleep(ctx)
	}
}

func (w *watcher[In, Out]) listAndWatch(ctx context.Context) error {
	relist := w.source.nextRefresh()
	version, err := w.list(ctx)
	if err != nil {
		return err
	}
	duration := watchDuration + rand.N(watchDuration)
	ctx, stop := context.WithTimeout(ctx, duration+kubeTimeout)
	defer stop()
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	go func() { fail(w.probe(ctx, relist)) }()
	stream, err := w.client.Get().Resource(w.resource).Param("watch", "true").Param("resourceVersion", version).
		Param("timeoutSeconds", strconv.Itoa(int(duration.Seconds()))).Watch(ctx)
	if err != nil {
		return cmp.Or(context.Cause(ctx), err)
	}
	defer stream.Stop()
	w.source.setWatching(w.resource, relist)
	for event := range stream.ResultChan() {
		object, ok := event.Object.(In)
		if !ok {
			return cmp.Or(context.Cause(ctx), apierrors.FromObject(event.Object))
		}
		w.apply(event.Type, object)
	}
	return context.Cause(ctx)
}

func (w *watcher[In, Out]) apply(kind watch.EventType, object In) {
	w.version.Store(parseVersion(object.GetResourceVersion()))
	w.source.mu.Lock()
	defer w.source.mu.Unlock()
	switch kind {
	case watch.Added, watch.Modified:
		w.store(keyOf(object), w.strip(object), true)
	case watch.Deleted:
		w.store(keyOf(object), nil, true)
	}
}

// list replaces the cached objects once it has read all pages, and returns their resource version.
func (w *watcher[In, Out]) list(ctx context.Context) (string, error) {
	objects := map[key]*Out{}
	var page metav1.ListInterface
	for next := ""; page == nil || next != ""; next = page.GetContinue() {
		var err error
		page, err = w.readPage(ctx, pageSize, next, func(object In) { objects[keyOf(object)] = w.strip(object) })
		if err != nil {
			return "", err
		}
	}
	version := parseVersion(page.GetResourceVersion())
	previous := w.version.Swap(version)
	if version < previous {
		w.source.noteRestore()
		w.source.log.Warn("Kubernetes was restored to an earlier state; removals are paused", "resource", w.resource, "duration", w.source.restoreGrace)
	}
	w.source.mu.Lock()
	defer w.source.mu.Unlock()
	for k := range w.objects {
		if objects[k] == nil {
			w.store(k, nil, false)
		}
	}
	for k, object := range objects {
		w.store(k, object, false)
	}
	return page.GetResourceVersion(), nil
}

// readPage makes a consistent read, because it sets no resource version.
func (w *watcher[In, Out]) readPage(ctx context.Context, limit int, next string, visit func(In)) (metav1.ListInterface, error) {
	request := w.client.Get().Resource(w.resource).Param("limit", strconv.Itoa(limit)).Timeout(kubeTimeout)
	if next != "" {
		request.Param("continue", next)
	}
	result := request.Do(ctx)
	if err := result.Error(); err != nil { // has the server's message, unlike the error of Get
		return nil, err
	}
	list, err := result.Get()
	if err != nil {
		return nil, err
	}
	err = meta.EachListItem(list, func(item runtime.Object) error {
		object, ok := item.(In)
		if !ok {
			return fmt.Errorf("unexpected %T in a list of %s", item, w.resource)
		}
		visit(object)
		return nil
	})
	if err != nil {
		return nil, err
	}
	return meta.ListAccessor(list)
}

// probe returns once the API server fails to answer, or is behind the watch. In both cases the watch itself may stay open and silent.
// It also returns once relist is closed.
func (w *watcher[In, Out]) probe(ctx context.Context, relist <-chan struct{}) error {
	for retry.Wait(ctx, relist, w.source.renewInterval()) {
		if relist != w.source.nextRefresh() {
			return errRelisting
		}
		seen := w.version.Load()
		attempt, cancel := context.WithTimeout(ctx, w.source.sessionTTL)
		page, err := w.readPage(attempt, 1, "", func(In) {})
		cancel()
		if err != nil {
			return err
		}
		if parseVersion(page.GetResourceVersion()) < seen {
			w.source.noteRestore()
			return errRestored
		}
	}
	return ctx.Err()
}

// store requires source.mu. A nil object deletes.
func (w *watcher[In, Out]) store(k key, object *Out, live bool) {
	before := w.objects[k]
	if reflect.DeepEqual(before, object) {
		return
	}
	if object == nil {
		delete(w.objects, k)
	} else {
		w.objects[k] = object
	}
	w.changed(k, before, object, live)
}

// parseVersion returns 0 for a resource version that is not a number, which disables the detection of restores.
func parseVersion(version string) uint64 {
	n, _ := strconv.ParseUint(version, 10, 64)
	return n
}

func keyOf(object metav1.Object) key {
	return key{Namespace: object.GetNamespace(), Name: object.GetName()}
}

func compareKeys(a, b key) int {
	return cmp.Or(cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Name, b.Name))
}
