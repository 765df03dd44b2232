package preparedquery

import (
	"context"
	"slices"
	"sync"
	"time"

	"lictor/internal/acl"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

//go:generate go tool msgp -o failover_gen.go -tests=false -io=false
//msgp:ignore Remotes

// The methods of failover. ElsewhereMethod executes a query that finds nothing in its own datacenter where else it says;
// its answer is nil if there is no such query. SearchMethod is what one datacenter asks the other.
var (
	ElsewhereMethod = rpc.Method[Elsewhere, *Response]{Name: "PreparedQuery.Elsewhere", Anywhere: true, Repeatable: true}
	SearchMethod    = rpc.Method[Search, *Response]{Name: "PreparedQuery.Search", Anywhere: true, Repeatable: true}
)

// Elsewhere asks what a query finds if this datacenter has nothing. Token is the asker's, with which other datacenters are
// asked unless the query has one of its own.
type Elsewhere struct {
	Execute Execute
	Token   string
	Limit   int // instances at most; 0 or less is all
}

// A Search asks a datacenter for what a query of another one finds there. Its template is filled in.
type Search struct {
	Service Service
	DNS     DNS
	Limit   int
}

// Remotes are the other datacenters.
type Remotes interface {
	// Nearest lists those that are known, the nearest first.
	Nearest() []string
	// Search blocks for what one of them finds with the rights of a token. It does not fail over.
	Search(ctx context.Context, datacenter, token string, s *Search) (*Response, error)
}

// any tells whether there is anywhere else to look.
func (f *Failover) any() bool {
	return f.NearestN > 0 || len(f.Datacenters) > 0 || len(f.Targets) > 0
}

// Elsewhere answers ElsewhereMethod: with what this datacenter has, if by now that is anything, or else with what the
// first one has that has something. Those that are not known are passed over, as are those that fail. Only servers make
// calls to other datacenters, so that the token of a query stays among them.
func (k *Keeper) Elsewhere(ctx context.Context, az acl.Authorizer, e *Elsewhere) (*Response, error) {
	tx := k.Log.DB().Read().Unwatched()
	r, _, err := k.Execute(tx, az, &e.Execute)
	if err != nil || r == nil || len(r.Nodes) > 0 || k.Remotes == nil {
		return r, err
	}
	q, err := e.Execute.find(tx)
	if err != nil || q == nil {
		return nil, err
	}
	token := e.Token
	if q.Token != "" {
		token = q.Token
	}
	others := slices.DeleteFunc(q.Service.Failover.order(k.Remotes.Nearest()), func(t Target) bool { return t.Datacenter == k.Datacenter })
	service := q.Service
	service.Peer, service.Failover = "", Failover{} // a failover datacenter searches only its own catalog
	found, tried := searchEach(ctx, others, func(ctx context.Context, t Target) (*Response, error) {
		s := &Search{service, q.DNS, e.Limit}
		if s.Service.Peer = t.Peer; t.Peer != "" {
			return k.searchPeer(az, q.Token, s)
		}
		return k.Remotes.Search(ctx, t.Datacenter, token, s)
	})
	if ctx.Err() != nil {
		return nil, ctx.Err()
	}
	if found != nil {
		r = found
	}
	r.Failovers = tried
	return r, nil
}

// searchPeer searches the instances imported from a peer, with the query's own token if it has one.
func (k *Keeper) searchPeer(az acl.Authorizer, token string, s *Search) (r *Response, err error) {
	tx := k.Log.DB().Read().Unwatched()
	if token != "" && k.Resolve != nil {
		if az, err = k.Resolve(tx, token); err != nil {
			return nil, err
		}
	}
	r = &Response{DNS: s.DNS}
	_, err = k.fill(tx, az, r, &search{Service: &s.Service})
	return r, err
}

// patience is how long a datacenter may take until the next one is asked, too. Those who ask by DNS often give up after five seconds, which
// is about what it takes to notice that all machines of a datacenter have lost power.
const patience = time.Second

// searchEach searches one target after the other until one has something, and tells how many that were. If none has, it returns the
// answer of the last one that gave any, which may be nil.
func searchEach[T any](ctx context.Context, targets []T, search func(context.Context, T) (*Response, error)) (found *Response, tried int) {
	type answer struct {
		*Response // nil if there was none
		from      int
	}
	var searching sync.WaitGroup
	defer searching.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	answers, last := make(chan answer, len(targets)), -1
	next := time.NewTimer(0)
	defer next.Stop()
	for answered := 0; answered < len(targets); {
		select {
		case <-next.C:
			if tried == len(targets) {
				continue
			}
			from := tried
			searching.Go(func() {
				r, err := search(ctx, targets[from])
				if err != nil {
					r = nil
				}
				answers <- answer{r, from}
			})
			tried++
			next.Reset(patience)
		case a := <-answers:
			answered++
			if a.Response != nil && len(a.Nodes) > 0 {
				return a.Response, tried
			}
			if a.Response != nil && a.from > last {
				found, last = a.Response, a.from
			}
			if a.from == tried-1 {
				next.Reset(0)
			}
		case <-ctx.Done():
			return nil, tried
		}
	}
	return found, tried
}

// Search answers SearchMethod.
func (k *Keeper) Search(ctx context.Context, az acl.Authorizer, s *Search) (*Response, error) {
	defer k.Times.Remote.Since(time.Now())
	if err := s.Service.validate(); err != nil {
		return nil, rpc.Errorf(rpc.Invalid, "Invalid prepared query: %v", err)
	}
	if _, err := k.Log.Fresh(ctx, state.ReadOptions{}); err != nil {
		return nil, err
	}
	if err := acl.Current(az); err != nil {
		return nil, err
	}
	r := &Response{DNS: s.DNS}
	if _, err := k.fill(k.Log.DB().Read().Unwatched(), az, r, &search{Service: &s.Service}); err != nil {
		return nil, err
	}
	r.Nodes = r.Choose(s.Limit)
	return r, nil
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
