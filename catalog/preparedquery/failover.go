package preparedquery

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"lictor/internal/acl"
	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/internal/state/scan"
)

//go:generate go tool msgp -o failover_gen.go -tests=false -io=false
//msgp:ignore Remotes

// The failover RPCs. FailoverMethod executes a query and tries its failover targets if there are no local instances; it returns nil
// if there is no such query. SearchMethod is the request that it sends to each remote datacenter.
var (
	FailoverMethod = rpc.Method[FailoverRequest, *Response]{Name: "PreparedQuery.Elsewhere", AnyServer: true, Idempotent: true, ReadOnly: true,
		Barrier: rpc.NoBarrier}
	SearchMethod = rpc.Method[Search, *Response]{Name: "PreparedQuery.Search", AnyServer: true, Idempotent: true, ReadOnly: true,
		Barrier: rpc.OwnBarrier}
)

// A FailoverRequest executes a query with failover. Token is the caller's token, which is sent to other datacenters unless the
// query has its own.
type FailoverRequest struct {
	Execute Execute
	Token   string
	Limit   int // maximum number of instances; 0 or less means all
	// ReadOptions apply to the failover datacenters.
	state.ReadOptions
}

// A Search requests the matching instances from a remote datacenter. Its template is already rendered.
type Search struct {
	Service Service
	DNS     DNS
	Limit   int
	state.ReadOptions
}

// Remotes provides access to other datacenters.
type Remotes interface {
	// Nearest lists the known datacenters, nearest first.
	Nearest() []string
	// Search runs a search in one datacenter with a token, without further failover.
	Search(ctx context.Context, datacenter, token string, s *Search) (*Response, error)
}

// enabled reports whether any failover target is configured.
func (f *Failover) enabled() bool {
	return f.NearestN > 0 || len(f.Datacenters) > 0 || len(f.Targets) > 0
}

// ExecuteFailover serves FailoverMethod. It returns the local instances if there are any by now, and otherwise the first non-empty
// result from a failover target. Unknown and failing targets are skipped; see Response.Outage. Failover runs on servers, so that a
// query's token never reaches a client agent.
func (m *Manager) ExecuteFailover(ctx context.Context, az acl.Authorizer, e *FailoverRequest) (*Response, error) {
	var q *Query // set only if the query must fail over
	r, err := scan.Value(ctx, m.Log.DB(), az, func(tx *state.Tx) (*Response, error) {
		r, _, err := m.Execute(tx, az, &e.Execute)
		if err == nil && r != nil && len(r.Nodes) == 0 && m.Remotes != nil {
			q, err = e.Execute.find(tx)
		}
		return r, err
	})
	if err != nil || q == nil {
		return r, err
	}
	token := e.Token
	if q.Token != "" {
		token = q.Token
	}
	targets := slices.DeleteFunc(q.Service.Failover.order(m.Remotes.Nearest()), func(t Target) bool { return t.Datacenter == m.Datacenter })
	service := q.Service
	service.Peer, service.Failover = "", Failover{} // a failover datacenter searches only its own catalog
	found, tried, outage := searchEach(ctx, targets, func(ctx context.Context, t Target) (*Response, error) {
		s := &Search{service, q.DNS, e.Limit, e.ReadOptions}
		if s.Service.Peer = t.Peer; t.Peer != "" {
			// No authorizer, because a failed target is skipped. The token is checked again below.
			return scan.Value(ctx, m.Log.DB(), nil, func(tx *state.Tx) (*Response, error) { return m.searchPeer(tx, az, q.Token, s) })
		}
		return m.Remotes.Search(ctx, t.Datacenter, token, s)
	})
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	if found != nil && found.PeerName != "" && !acl.Fresh(az) {
		return nil, acl.ErrOutdated
	}
	if found != nil {
		r = found
	}
	if outage != nil {
		r.Outage = outage.Error()
	}
	r.Failovers = tried
	return r, nil
}

// searchPeer searches the instances imported from a peer, with the query's own token if it has one.
func (m *Manager) searchPeer(tx *state.Tx, az acl.Authorizer, token string, s *Search) (r *Response, err error) {
	if token != "" && m.Resolve != nil {
		if az, _, err = m.Resolve(tx, token); err != nil {
			return nil, err
		}
	}
	r = m.newResponse(&s.Service, s.DNS)
	_, err = m.searchCatalog(tx, az, r, &s.Service)
	return r, err
}

// hedgeDelay is how long a target may take before the next one is tried in parallel. DNS clients often time out after five seconds,
// which is about how long it takes to detect that a whole datacenter is down.
const hedgeDelay = time.Second

// searchEach tries the targets in order and returns the first non-empty response and the number of targets tried. If none has
// instances, it returns the response of the last target that did not fail, or nil. If all known targets were unavailable, outage is
// the error of one.
func searchEach[T any](ctx context.Context, targets []T, search func(context.Context, T) (*Response, error)) (found *Response, tried int, outage error) {
	type result struct {
		*Response // invalid if the search failed
		err       error
		target    int
	}
	var searching sync.WaitGroup
	defer searching.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	results, last := make(chan result, len(targets)), -1
	refused := false // by a target that is available
	next := time.NewTimer(0)
	defer next.Stop()
	for finished := 0; finished < len(targets); {
		select {
		case <-next.C:
			if tried == len(targets) {
				continue
			}
			target := tried
			searching.Go(func() {
				r, err := search(ctx, targets[target])
				results <- result{r, err, target}
			})
			tried++
			next.Reset(hedgeDelay)
		case a := <-results:
			finished++
			switch {
			case errors.Is(a.err, rpc.ErrNoDatacenter):
			case rpc.CodeOf(a.err) == rpc.PermissionDenied, rpc.CodeOf(a.err) == rpc.Invalid:
				refused = true
			case a.err != nil:
				outage = a.err
			case a.Response == nil:
			case len(a.Nodes) > 0:
				return a.Response, tried, nil
			case a.target > last:
				found, last = a.Response, a.target
			}
			if a.target == tried-1 {
				next.Reset(0)
			}
		case <-ctx.Done():
			return nil, tried, ctx.Err()
		}
	}
	if found != nil || refused {
		outage = nil
	}
	return found, tried, outage
}

// Search serves SearchMethod.
func (m *Manager) Search(ctx context.Context, az acl.Authorizer, s *Search) (*Response, error) {
	defer m.Timers.Remote.Since(time.Now())
	if err := s.Service.validate(); err != nil {
		return nil, rpc.Errorf(rpc.Invalid, "Invalid prepared query: %v", err)
	}
	if _, err := m.Log.ReadBarrier(ctx, s.ReadOptions); err != nil {
		return nil, err
	}
	if err := acl.Current(az); err != nil {
		return nil, err
	}
	return scan.Value(ctx, m.Log.DB(), az, func(tx *state.Tx) (*Response, error) {
		r := m.newResponse(&s.Service, s.DNS)
		if _, err := m.searchCatalog(tx, az, r, &s.Service); err != nil {
			return nil, err
		}
		r.Nodes = r.Choose(s.Limit)
		return r, nil
	})
}

// order lists the failover targets, each once: the nearest datacenters, then the named datacenters and peers. It skips
// unknown datacenters. For a target with both fields, the datacenter comes before the peer.
func (f *Failover) order(known []string) (list []Target) {
	add := func(t Target) {
		if (t.Peer != "" || slices.Contains(known, t.Datacenter)) && !slices.Contains(list, t) {
			list = append(list, t)
		}
	}
	for _, dc := range slices.Concat(known[:min(max(f.NearestN, 0), len(known))], f.Datacenters) {
		add(Target{Datacenter: dc})
	}
	for _, t := range f.Targets {
		add(Target{Datacenter: t.Datacenter})
		add(Target{Peer: t.Peer})
	}
	return list
}
