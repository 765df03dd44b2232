package stream

import (
	"context"
	"reflect"
	"slices"
	"strings"
	"time"

	"lictor/catalog"
	"lictor/internal/foundation/retry"
	"lictor/internal/mesh/configentry"
	"lictor/internal/peering"
	"lictor/internal/state"
	"lictor/internal/view/list"
	"lictor/internal/view/rowset"
)

const (
	batchSize   = 128 << 10             // bytes after which an update is sent
	exportPause = 20 * time.Millisecond // coalesces catalog changes
	// A slow round lengthens the pause, up to these limits. With mesh traffic, the peer's proxies must get a change within a second.
	maxExtraPause, maxExtraMeshPause = time.Second, 200 * time.Millisecond
)

// A feed is the incremental health view of one exported service, as last sent.
type feed struct {
	source *list.Source[*catalog.Entry]
	last   list.Evaluation
}

// An exporter sends the changes of the exported services.
type exporter struct {
	*session
	names   []string
	feeds   map[string]*feed // by lower-case name; nil before the first round
	mesh    meshExport
	pending update
	size    int // of pending; positive if there is something to send
}

func (s *session) export(ctx context.Context) error {
	e, maxExtra := &exporter{session: s}, maxExtraPause
	if s.peer.Mesh {
		maxExtra = maxExtraMeshPause
	}
	for {
		tx, start := s.Log.DB().Read(), time.Now()
		if err := e.round(tx); err != nil {
			return err
		}
		if err := retry.Sleep(ctx, exportPause+min(10*time.Since(start), maxExtra)); err != nil {
			return err
		}
		if err := e.awaitChange(ctx, tx.Watch()); err != nil {
			return err
		}
	}
}

// round sends the differences between the last round and tx. The peering, its exports and the instances come from the same
// transaction, so nothing registered after a revocation is sent.
func (e *exporter) round(tx *state.Tx) error {
	if !e.isCurrent(peering.Peerings.Get(tx, e.peer.Name)) {
		return peering.ErrSuperseded
	}
	names, _ := configentry.ExportedTo(tx, e.peer.Name)
	names = slices.DeleteFunc(names, func(name string) bool { return !peering.ValidCatalogName(name) })
	if e.feeds == nil || !slices.Equal(names, e.names) {
		e.queueNames(names)
	}
	each := catalog.Narrow(tx, len(names), func(tx *state.Tx) { catalog.WatchAll(tx) })
	feeds := make(map[string]*feed, len(names))
	for _, name := range names {
		name = strings.ToLower(name)
		f, err := e.refresh(each, name)
		if err != nil {
			return err
		}
		feeds[name] = f
	}
	if e.peer.Mesh {
		if err := e.meshRound(tx, names); err != nil {
			return err
		}
	}
	e.pending.Synced, e.feeds = e.feeds == nil, feeds
	if e.size == 0 && !e.pending.Synced {
		return nil
	}
	return e.flush()
}

// refresh watches one service, queues its changes and returns its feed.
func (e *exporter) refresh(tx *state.Tx, name string) (*feed, error) {
	f := e.feeds[name]
	if f == nil {
		query := new(catalog.Service).ServiceHealth()
		source, err := query.Open(&catalog.ServiceHealth{Service: name})
		if err != nil {
			return nil, err
		}
		f = &feed{source, list.Evaluation{Rows: query.Empty()}}
	} else if f.source.Index(tx, nil, 0) == f.last.Index {
		return f, nil
	}
	old := f.last.Rows
	next, err := f.source.Update(tx, f.last)
	if err != nil {
		return nil, err
	}
	f.last = next
	for change := range f.last.Rows.Diff(old) {
		if err := e.queue(exportable(change.Old), exportable(change.New)); err != nil {
			return nil, err
		}
	}
	return f, nil
}

// exportable returns nil for a missing row, a proxy or a gateway.
func exportable(row *rowset.Row) *peering.Instance {
	if row == nil || row.Value.(*catalog.Entry).Service.Kind != "" {
		return nil
	}
	return peering.InstanceOf(row.Value.(*catalog.Entry))
}

func (e *exporter) queue(old, current *peering.Instance) error {
	if reflect.DeepEqual(old, current) { // for example, only check output changed
		return nil
	}
	if current != nil {
		if err := current.Validate(); err != nil {
			e.Logger.Warn("instance is not exported", "peer", e.peer.Name, "service", current.Service, "node", current.Node, "error", err)
			current = nil
		}
	}
	if current != nil {
		b, err := current.MarshalMsg(nil)
		if err != nil {
			return err
		}
		e.pending.Put, e.size = append(e.pending.Put, b), e.size+len(b)
	} else if old != nil && old.Validate() == nil {
		e.pending.Delete, e.size = append(e.pending.Delete, old.Key()), e.size+len(old.Key())
	}
	if e.size < batchSize {
		return nil
	}
	return e.flush()
}

func (e *exporter) flush() error {
	u := e.pending
	e.pending, e.size = update{}, 0
	return e.send(&u)
}
