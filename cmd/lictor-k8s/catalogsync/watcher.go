package catalogsync

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"reflect"
	"strconv"
	"sync/atomic"
	"time"

	"github.com/go-logr/logr"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/internalversion"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"

	"lictor/internal/foundation/retry"
)

const (
	pageSize = 500
	// resumeDelay is the pause before a watch is resumed. The reflector has none.
	resumeDelay = 100 * time.Millisecond
)

var (
	errRelisting = errors.New("waiting for a complete list")
	errResuming  = errors.New("waiting for the watch to resume")
	errRestored  = errors.New("the resource version went backwards")
)

// A watcher runs client-go's reflector for one resource of API type In, and is its store, which holds the objects as Out. It adds
// what the reflector lacks: it reports when it is disconnected, and detects a restored etcd.
type watcher[In metav1.Object, Out any] struct {
	source   *source
	client   *rest.RESTClient
	resource string
	strip    func(In) *Out
	objects  map[key]*Out
	// changed is called with source.mu held. before or after is nil if the object was created or deleted.
	changed func(k key, before, after *Out, live bool)
	version atomic.Uint64 // of the last list, event or bookmark
}

func newWatcher[In metav1.Object, Out any](s *source, client *rest.RESTClient, resource string, strip func(In) *Out, objects map[key]*Out,
	changed func(key, *Out, *Out, bool)) *watcher[In, Out] {
	return &watcher[In, Out]{source: s, client: client, resource: resource, strip: strip, objects: objects, changed: changed}
}

// run updates the objects until ctx ends.
func (w *watcher[In, Out]) run(ctx context.Context) {
	backoff := newBackoff(w.source.renewInterval())
	for ctx.Err() == nil {
		began := time.Now()
		err := w.listAndWatch(ctx)
		w.source.setFailure(w.resource, err)
		if ctx.Err() == nil && !errors.Is(err, errRelisting) {
			w.source.log.Warn("failed to watch Kubernetes; removals are paused", "resource", w.resource, "error", err)
		}
		if time.Since(began) > backoff.Max {
			backoff.Reset()
		}
		_ = backoff.Sleep(ctx)
	}
}

// listAndWatch lists once, and resumes closed watches until another list is necessary. It returns the reason. Any failed request is
// one: etcd may be restored during an outage, and a resumed watch would miss that if the resource version had caught up.
func (w *watcher[In, Out]) listAndWatch(ctx context.Context) error {
	ctx, fail := context.WithCancelCause(logr.NewContextWithSlogLogger(ctx, w.source.log))
	defer fail(nil)
	relist := w.source.nextRefresh()
	go func() {
		select {
		case <-relist:
			fail(errRelisting)
		case <-ctx.Done():
		}
	}()
	resuming := false
	requests := &cache.ListWatch{
		ListWithContextFunc: func(ctx context.Context, o metav1.ListOptions) (runtime.Object, error) {
			page, err := w.readPage(ctx, pageSize, o.Continue)
			if err != nil {
				fail(err)
				return nil, context.Canceled // after an expired page, the reflector would request an unpaged list
			}
			return page, nil
		},
		WatchFuncWithContext: func(ctx context.Context, o metav1.ListOptions) (watch.Interface, error) {
			if !resuming {
				go func() { fail(w.probe(ctx)) }()
			}
			stream, err := w.watch(ctx, o, resuming)
			if err != nil {
				fail(err)
				return nil, err
			}
			resuming = true
			w.source.setWatching(w.resource, relist)
			return stream, nil
		},
	}
	var expected In
	reflector := cache.NewReflectorWithOptions(pagedLists{requests}, expected, w, cache.ReflectorOptions{Name: w.resource})
	reflector.MaxInternalErrorRetryDuration = w.source.resignAfter() // a stream that a proxy resets is an internal error
	err := reflector.ListAndWatchWithContext(ctx)
	return cmp.Or(context.Cause(ctx), err, errRelisting)
}

// pagedLists disables streaming lists, during which the reflector holds all objects unstripped.
type pagedLists struct{ *cache.ListWatch }

func (pagedLists) IsWatchListSemanticsUnSupported() bool { return true }

// A listItem is a stripped object in a list, so that only one page of complete objects is in memory.
type listItem[Out any] struct {
	metav1.TypeMeta
	key    key
	object *Out // immutable
}

func (i *listItem[Out]) DeepCopyObject() runtime.Object { return new(*i) }

// readPage makes a consistent read, because it sets no resource version.
func (w *watcher[In, Out]) readPage(ctx context.Context, limit int, next string) (*internalversion.List, error) {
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
	header, err := meta.ListAccessor(list)
	if err != nil {
		return nil, err
	}
	page := &internalversion.List{ListMeta: metav1.ListMeta{ResourceVersion: header.GetResourceVersion(), Continue: header.GetContinue()}}
	err = meta.EachListItem(list, func(item runtime.Object) error {
		object, ok := item.(In)
		if !ok {
			return fmt.Errorf("unexpected %T in a list of %s", item, w.resource)
		}
		page.Items = append(page.Items, &listItem[Out]{key: keyOf(object), object: w.strip(object)})
		return nil
	})
	return page, err
}

// watch opens a watch, which reports the resource as disconnected when the reflector stops it.
func (w *watcher[In, Out]) watch(ctx context.Context, o metav1.ListOptions, resuming bool) (watch.Interface, error) {
	if resuming {
		_ = retry.Sleep(ctx, resumeDelay)
		if err := w.checkVersion(ctx); err != nil {
			return nil, err
		}
	}
	o.Watch = true
	ctx, cancel := context.WithTimeout(ctx, time.Duration(*o.TimeoutSeconds)*time.Second+kubeTimeout)
	stream, err := w.client.Get().Resource(w.resource).SpecificallyVersionedParams(&o, metav1.ParameterCodec, metav1.SchemeGroupVersion).Watch(ctx)
	if err != nil {
		cancel()
		return nil, err
	}
	return observedWatch{stream, func() {
		cancel()
		w.source.setFailure(w.resource, errResuming)
	}}, nil
}

type observedWatch struct {
	watch.Interface
	stopped func()
}

func (o observedWatch) Stop() {
	o.Interface.Stop()
	o.stopped()
}

// probe returns once the API server fails to answer, or is behind the watch. In both cases the watch itself may stay open and silent.
func (w *watcher[In, Out]) probe(ctx context.Context) error {
	for retry.Sleep(ctx, w.source.renewInterval()) == nil {
		if err := w.checkVersion(ctx); err != nil {
			return err
		}
	}
	return ctx.Err()
}

func (w *watcher[In, Out]) checkVersion(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, w.source.sessionTTL)
	defer cancel()
	seen := w.version.Load()
	page, err := w.readPage(ctx, 1, "")
	if err != nil {
		return err
	}
	if parseVersion(page.ResourceVersion) < seen {
		w.source.noteRestore()
		return errRestored
	}
	return nil
}

// Add and the following methods implement cache.ReflectorStore and cache.ResourceVersionUpdater.
func (w *watcher[In, Out]) Add(object any) error { return w.Update(object) }

func (w *watcher[In, Out]) Update(object any) error {
	w.source.mu.Lock()
	defer w.source.mu.Unlock()
	w.store(keyOf(object.(In)), w.strip(object.(In)), true)
	return nil
}

func (w *watcher[In, Out]) Delete(object any) error {
	w.source.mu.Lock()
	defer w.source.mu.Unlock()
	w.store(keyOf(object.(In)), nil, true)
	return nil
}

func (w *watcher[In, Out]) Replace(items []any, resourceVersion string) error {
	version := parseVersion(resourceVersion)
	if version < w.version.Swap(version) {
		w.source.noteRestore()
		w.source.log.Warn("Kubernetes was restored to an earlier state; removals are paused", "resource", w.resource, "duration", w.source.restoreGrace)
	}
	objects := make(map[key]*Out, len(items))
	for _, item := range items {
		i := item.(*listItem[Out])
		objects[i.key] = i.object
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
	return nil
}

func (w *watcher[In, Out]) Resync() error { return nil }

func (w *watcher[In, Out]) UpdateResourceVersion(version string) {
	w.version.Store(parseVersion(version))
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
