//go:build bench && linux

package fleet

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// fetch reads a path with gzip, discards the body and returns its index. A missing key is no error.
func (s *server) fetch(ctx context.Context, client *http.Client, path, token string) (index string, err error) {
	req, err := http.NewRequestWithContext(ctx, "GET", s.URL+path, nil)
	if err != nil {
		return "", err
	}
	req.Header.Set("X-Consul-Token", token)
	req.Header.Set("Accept-Encoding", "gzip")
	resp, err := client.Do(req)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	index = resp.Header.Get("X-Consul-Index")
	if resp.StatusCode != http.StatusOK && (resp.StatusCode != http.StatusNotFound || index == "") {
		return "", fmt.Errorf("GET %s: %s", path, resp.Status)
	}
	_, err = io.Copy(io.Discard, resp.Body)
	return index, err
}

// read is fetch with the management token.
func (s *server) read(paths ...string) error {
	for _, path := range paths {
		if _, err := s.fetch(context.Background(), s.HTTP, path, managementToken); err != nil {
			return err
		}
	}
	return nil
}

// watchers is a group of blocking queries, each of which is repeated with the index that it returns.
type watchers struct {
	server  *server
	client  *http.Client
	ctx     context.Context
	cancel  context.CancelFunc
	running sync.WaitGroup
	changes atomic.Int64          // responses with a new index
	failure atomic.Pointer[error] // of any query
}

// newWatchers returns an empty group. The caller must call stop.
func newWatchers(s *server) *watchers {
	w := &watchers{server: s, client: &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: workers}}}
	w.ctx, w.cancel = context.WithCancel(context.Background())
	return w
}

// add reads a path once, and then watches it.
func (w *watchers) add(path, token string) error {
	index, err := w.server.fetch(w.ctx, w.client, path, token)
	if err != nil {
		return err
	}
	separator := "?"
	if strings.Contains(path, "?") {
		separator = "&"
	}
	w.running.Go(func() {
		for {
			next, err := w.server.fetch(w.ctx, w.client, path+separator+"wait=10m&index="+index, token)
			if err != nil {
				w.failure.CompareAndSwap(nil, &err)
				return
			}
			if next != index {
				w.changes.Add(1)
			}
			index = next
		}
	})
	return nil
}

func (w *watchers) err() error {
	if err := w.failure.Load(); err != nil {
		return *err
	}
	return nil
}

func (w *watchers) stop() {
	w.cancel()
	w.running.Wait()
	w.client.CloseIdleConnections()
}

// awaiting returns a write that also waits until a counter of deliveries has risen.
func awaiting(deliveries *atomic.Int64, write func(n int) error) func(int) error {
	return func(n int) error {
		before := deliveries.Load()
		if err := write(n); err != nil {
			return err
		}
		for deadline := time.Now().Add(time.Minute); deliveries.Load() == before; time.Sleep(time.Millisecond) {
			if time.Now().After(deadline) {
				return fmt.Errorf("no watcher received change %d", n)
			}
		}
		return nil
	}
}
