package outbound

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"lictor/catalog"
	wire "lictor/internal/consulwire"
	"lictor/internal/foundation/consulversion"
	"lictor/internal/view"
)

const (
	// maxStreamedBytes limits the encoded size of the instances that one subscription retains.
	maxStreamedBytes = 32 << 20
	// catchUpTimeout is how long the events get to reach the result that the leader returned.
	catchUpTimeout = 2 * time.Second
	// minDeliveryInterval merges a burst of events, because each delivery encodes the whole result.
	minDeliveryInterval = 50 * time.Millisecond
)

var errInexact = errors.New("the events of a subscription cannot produce this result")

// followEvents builds results from a subscription. It fails with errInexact if they could differ from those of Health.ServiceNodes.
//
// The first result is an ordinary read, made after the snapshot. It applies the consistency mode, rejects what Consul rejects,
// and is the reference that the events must reproduce before they are trusted.
func (f *healthFollower) followEvents(ctx context.Context) error {
	q := &f.args
	matches, err := q.Matcher()
	if err != nil || q.Near != "" || q.MergeCentralConfig || q.Peer != "" || (q.Connect && q.Tags != "") {
		return errInexact
	}
	set := &instanceSet{matches: matches, connect: q.Connect, namedPorts: f.has(consulversion.NamedPorts), instances: map[instanceKey]HealthUpdate{}}
	events, err := f.subscribe(ctx, set.apply)
	if err != nil {
		return err
	}
	defer events.stop()
	first, err := f.readReference(ctx, set)
	if err != nil {
		return err
	}
	if first.Volatile {
		return errInexact
	}
	first.Materialized = set.equals(first)
	if err := f.deliver(first); err != nil {
		return err
	}
	if !first.Materialized {
		if err := catchUp(events, set, first); err != nil {
			return err
		}
		verified := *first
		verified.Materialized = true
		if err := f.deliver(&verified); err != nil {
			return err
		}
	}
	set.changed = false
	return f.deliverChanges(ctx, events, set, first.Index)
}

// readReference reads the result with an RPC, and copies to the set whether ACLs hid an instance. Events do not say that.
func (f *healthFollower) readReference(ctx context.Context, set *instanceSet) (*view.Response, error) {
	result, meta, err := listServiceHealth(ctx, f.newCall(f.header, f.request.ReadOptions), &f.args)
	if err != nil {
		return nil, err
	}
	set.filtered = result.Filtered
	return newResponse(&result, meta, f.request.CachedVersion)
}

// catchUp applies events until the set equals a result that was read after its snapshot.
func catchUp(events *feed[*HealthEvent], set *instanceSet, reference *view.Response) error {
	timeout := time.After(catchUpTimeout)
	for !set.equals(reference) {
		select {
		case event, open := <-events.values:
			if err := applyChange(events, set, event, open); err != nil {
				return err
			}
		case <-timeout:
			return errInexact
		}
	}
	return nil
}

// applyChange handles one receive from events after the snapshot. Consul ends a subscription when its token's permissions
// change, and after a restore.
func applyChange(events *feed[*HealthEvent], set *instanceSet, event *HealthEvent, open bool) error {
	switch {
	case !open:
		return unlessDisconnected(events.err, errRestart)
	case event.NewSnapshot:
		return errRestart
	}
	return set.apply(event)
}

// deliverChanges delivers the set after each change, except for those before minIndex, which the first result included.
func (f *healthFollower) deliverChanges(ctx context.Context, events *feed[*HealthEvent], set *instanceSet, minIndex uint64) error {
	probes := time.NewTicker(followWait)
	defer probes.Stop()
	var due <-chan time.Time // nil unless a delivery is pending
	var lastDelivery time.Time
	for {
		select {
		case event, open := <-events.values:
			if err := applyChange(events, set, event, open); err != nil {
				return err
			}
			if due == nil && set.changed && set.index >= minIndex {
				due = time.After(minDeliveryInterval - time.Since(lastDelivery))
			}
		case <-due:
			due, lastDelivery, set.changed = nil, time.Now(), false
			response, err := newResponse(set.listing(), wire.QueryMeta{Index: set.index, KnownLeader: true}, view.Version{})
			if err != nil {
				return err
			}
			response.Materialized = true
			if err := f.deliver(response); err != nil {
				return err
			}
		case <-probes.C:
			if err := f.probe(ctx); err != nil {
				return err
			}
		}
	}
}

// An instanceKey identifies an instance. Consul ignores the case of both names.
type instanceKey struct{ node, id string }

func keyOf(e *catalog.Entry) instanceKey {
	return instanceKey{strings.ToLower(e.Node.Node), strings.ToLower(e.Service.ID)}
}

// An instanceSet holds the instances of a subscription that match the query.
type instanceSet struct {
	matches  func(*catalog.Entry) bool
	connect  bool
	filtered bool // by ACLs
	// namedPorts says that an instance without a port may have named ports. Their field in an event is not documented.
	namedPorts bool

	instances map[instanceKey]HealthUpdate
	size      int    // of instances, encoded
	index     uint64 // of the latest event
	changed   bool   // an event has added, replaced or removed an instance
}

func (s *instanceSet) apply(event *HealthEvent) error {
	if event.UnknownFields {
		return errInexact
	}
	if event.NewSnapshot {
		clear(s.instances)
		s.size = 0
	}
	s.index = event.Index
	for _, u := range event.Updates {
		if i := u.Entry.Service; s.namedPorts && !u.Deregister && i.Port == 0 && i.SocketPath == "" {
			return errInexact
		}
		key := keyOf(u.Entry)
		if old, ok := s.instances[key]; ok {
			if u.Deregister && (old.Entry.Node.Node != u.Entry.Node.Node || old.Entry.Service.ID != u.Entry.Service.ID) {
				return errRestart // the event may mean this instance, or its former spelling
			}
			delete(s.instances, key)
			s.size, s.changed = s.size-old.Size, true
		}
		u.Entry = fromStreamedEntry(u.Entry)
		if !u.Deregister && s.matches(u.Entry) {
			s.instances[key] = u
			s.size, s.changed = s.size+u.Size, true
		}
	}
	if s.size > maxStreamedBytes {
		return errInexact
	}
	return nil
}

func (s *instanceSet) listing() *catalog.Listing[*catalog.Entry] {
	result := &catalog.Listing[*catalog.Entry]{Filtered: s.filtered}
	for _, u := range s.instances {
		result.Rows = append(result.Rows, u.Entry)
	}
	sortEntries(result.Rows, s.connect)
	return result
}

// equals reports whether the set has the content of a response.
func (s *instanceSet) equals(r *view.Response) bool {
	hash, err := contentHash(s.listing())
	return err == nil && hash == r.Version.Server
}

// sortEntries orders the result of a health query as Lictor's servers do: by node and ID, with the terminating gateways of a
// connect query last.
func sortEntries(entries []*catalog.Entry, connect bool) {
	gateway := func(e *catalog.Entry) string {
		if connect && e.Service.Kind == catalog.TerminatingGateway {
			return strings.ToLower(e.Service.Service)
		}
		return ""
	}
	slices.SortFunc(entries, func(a, b *catalog.Entry) int {
		x, y := keyOf(a), keyOf(b)
		return cmp.Or(cmp.Compare(gateway(a), gateway(b)), cmp.Compare(x.node, y.node), cmp.Compare(x.id, y.id))
	})
}

// fromStreamedEntry is fromHealthEntry for the entry of an event.
func fromStreamedEntry(e *catalog.Entry) *catalog.Entry {
	return withNonNilMaps(fromHealthEntry(wire.HealthEntry{Node: e.Node, Service: wire.ToCatalogService(e.Service), Checks: e.Checks}))
}

// withNonNilMaps returns a copy of e whose JSON has no null in place of a map. An event cannot distinguish null from empty.
func withNonNilMaps(e *catalog.Entry) *catalog.Entry {
	node, service := *e.Node, *e.Service
	for _, m := range []*map[string]string{&node.TaggedAddresses, &node.Meta, &service.Meta} {
		if *m == nil {
			*m = map[string]string{}
		}
	}
	return &catalog.Entry{Node: &node, Service: &service, Checks: e.Checks}
}
