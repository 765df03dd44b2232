package eventstream

import (
	"context"
	"fmt"
	"slices"
	"sync"

	"lictor/internal/foundation/retry"
	"lictor/internal/view/rowset"
)

// A Selector is a source of rows.
type Selector struct {
	// Name identifies the selector in events and errors.
	Name string
	// Subscribe delivers the current version and later ones until ctx ends or it fails. It always returns an error.
	Subscribe func(ctx context.Context, deliver func(Version)) error
	// Key, if set, converts a row's key for the client.
	Key func(string) string
	// Translate, if set, returns what the client gets instead of a row's value.
	Translate func(rowset.Value) any
}

// A Version is the rows of a selector at one index.
type Version struct {
	Rows     *rowset.Set
	Index    uint64
	Filtered bool // ACLs hid a row
}

// A feed holds the latest version of each selector. It runs one goroutine per selector; the first failure ends them all.
type feed struct {
	ctx     context.Context
	cancel  context.CancelCauseFunc
	running sync.WaitGroup
	changed chan struct{}

	mu       sync.Mutex // guards versions
	versions []Version
}

// openFeed returns once every selector has a version.
func openFeed(ctx context.Context, selectors []Selector) (*feed, error) {
	f := &feed{changed: make(chan struct{}, 1), versions: make([]Version, len(selectors))}
	f.ctx, f.cancel = context.WithCancelCause(ctx)
	for i, s := range selectors {
		f.running.Go(func() {
			err := s.Subscribe(f.ctx, func(v Version) { f.set(i, v) })
			f.cancel(fmt.Errorf("selector %q: %w", s.Name, err))
		})
	}
	for slices.ContainsFunc(f.latest(), func(v Version) bool { return v.Rows == nil }) {
		select {
		case <-f.changed:
		case <-f.ctx.Done():
			f.close()
			return nil, context.Cause(f.ctx)
		}
	}
	return f, nil
}

func (f *feed) set(i int, v Version) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.versions[i] = v
	retry.Wake(f.changed)
}

func (f *feed) latest() []Version {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.Clone(f.versions)
}

func (f *feed) close() {
	f.cancel(nil)
	f.running.Wait()
}
