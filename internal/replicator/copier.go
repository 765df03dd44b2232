package replicator

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"golang.org/x/time/rate"

	"lictor/internal/retry"
	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/internal/telemetry"
)

// A Copier keeps copies of rows up to date: a duty of the leader.
type Copier[Z any] struct {
	Log state.Log
	// Kinds are copied together. Rows of one may name rows of those before it: who has seen a row finds here what that names.
	Kinds  []Kind[Z]
	Caller rpc.Caller
	// Header says whose rows are copied, and with which token.
	Header func() rpc.Header
	// Wait bounds how long the owner may hold back an answer for want of changes; 0 means half a minute.
	Wait    time.Duration
	Journal *slog.Logger
	Metrics *telemetry.Registry

	mu      sync.Mutex // guards status and healthy
	status  Status
	healthy []bool // by kind; nil unless Run is active

	registerGauges sync.Once

	// What follows belongs to Run.
	following []*following
	rounds    *rate.Limiter
	batches   *rate.Limiter
	base      *state.WatchSet // of a state that no restore has replaced
	compared  time.Time       // when all was last compared with what is here
}

// Status is how the copying goes.
type Status struct {
	Running          bool
	Indexes          []uint64 // of the owner, by kind, up to where all is copied; 0 if nothing has been
	LastSuccess      time.Time
	LastError        time.Time
	LastErrorMessage string
}

// A following is where a kind stands.
type following struct {
	at    uint64            // index of the owner
	known map[string]string // digests that the owner gave for what is here; nil if that is to be found out
}

// How fast it is copied: a round each roundPause, and up to roundsAtOnce after a quiet time, so that what has been made can be used
// everywhere at once; a change of ACLs takes two, as it ends the wait. What has failed is tried again after retryMin, which doubles up
// to retryMax. Each batch has at most batchRows rows, and batchBytes of them unless one alone has more.
const (
	roundPause     = time.Second
	roundsAtOnce   = 10
	retryMin       = time.Second
	retryMax       = 30 * time.Second
	batchRows      = 128
	batchBytes     = 256 << 10
	batchesASecond = 10
	waitDefault    = 30 * time.Second
	compareEvery   = time.Hour // all is compared anew: what was over here need not be any more, as clocks are set
)

// Status tells how the copying goes on this server.
func (c *Copier[Z]) Status() Status {
	c.mu.Lock()
	defer c.mu.Unlock()
	s := c.status
	s.Indexes = slices.Clone(s.Indexes)
	if s.Indexes == nil {
		s.Indexes = make([]uint64, len(c.Kinds))
	}
	return s
}

// Run copies until ctx ends. A nil Copier has nothing to copy.
func (c *Copier[Z]) Run(ctx context.Context) {
	if c == nil {
		return
	}
	c.begin()
	defer c.note(func(s *Status) {
		c.healthy = nil
		*s = Status{LastSuccess: s.LastSuccess, LastError: s.LastError, LastErrorMessage: s.LastErrorMessage}
	})
	for retry := retryMin; ctx.Err() == nil; {
		token := c.Header().Token
		err := c.round(ctx)
		if ctx.Err() != nil {
			return
		}
		pause := c.rounds.Reserve().Delay()
		if err != nil {
			c.Journal.Warn("failed to replicate from the primary datacenter", "datacenter", c.Header().Datacenter, "type", c.name(), "error", err)
			pause, retry = retry/2+rand.N(retry), min(2*retry, retryMax)
		} else {
			retry = retryMin
		}
		c.report(err)
		c.rest(ctx, token, pause)
	}
}

// rest waits, but not for long once there is another token to try than the one that was.
func (c *Copier[Z]) rest(ctx context.Context, token string, pause time.Duration) {
	end := time.Now().Add(pause)
	for left := pause; left > 0 && c.Header().Token == token && ctx.Err() == nil; left = time.Until(end) {
		_ = retry.Sleep(ctx, min(left, roundPause)) // its end is seen above
	}
}

// begin forgets what was known when this server last led.
func (c *Copier[Z]) begin() {
	c.following, c.base = nil, nil
	for range c.Kinds {
		c.following = append(c.following, &following{})
	}
	c.registerGauges.Do(func() { c.Metrics.Collect(c.gauges) })
	c.rounds = rate.NewLimiter(rate.Every(roundPause), roundsAtOnce)
	c.batches = rate.NewLimiter(batchesASecond, batchesASecond)
	c.note(func(s *Status) {
		s.Running, s.Indexes = true, make([]uint64, len(c.Kinds))
		c.healthy = make([]bool, len(c.Kinds))
	})
}

// gauges emits the replication gauges on the leader only, so that a former leader reports no stale values.
func (c *Copier[Z]) gauges(emit telemetry.Emit) {
	c.mu.Lock()
	healthy, indexes := slices.Clone(c.healthy), slices.Clone(c.status.Indexes)
	c.mu.Unlock()
	for i, ok := range healthy {
		prefix := "leader.replication." + c.Kinds[i].name()
		emit(prefix+".index", float64(indexes[i]))
		emit(prefix+".status", map[bool]float64{true: 1}[ok])
	}
}

func (c *Copier[Z]) name() string { return c.Kinds[len(c.Kinds)-1].name() }

func (c *Copier[Z]) note(change func(s *Status)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	change(&c.status)
}

// report notes what came of a round.
func (c *Copier[Z]) report(err error) {
	now := time.Now().UTC().Truncate(time.Second)
	c.note(func(s *Status) {
		for i, f := range c.following {
			s.Indexes[i] = f.at
			c.healthy[i] = f.known != nil
		}
		if err != nil {
			s.LastError, s.LastErrorMessage = now, err.Error()
		} else {
			s.LastSuccess = now
		}
	})
}

// forget lets the next round find out what is here.
func (c *Copier[Z]) forget() {
	for _, f := range c.following {
		f.known = nil
	}
}

// round waits for a change and copies it. It blocks as long as nothing changes, but for Wait at most.
func (c *Copier[Z]) round(ctx context.Context) error {
	if c.base == nil || c.base.Abandoned() || time.Since(c.compared) > compareEvery { // what is here may be anything
		c.base, c.compared = c.Log.DB().Read().Watch(), time.Now()
		c.forget()
	}
	q := &Question{Wait: c.Wait}
	if q.Wait == 0 {
		q.Wait = waitDefault
	}
	for i, k := range c.Kinds {
		seen := Seen{Kind: k.name()}
		if f := c.following[i]; f.known != nil {
			seen.Index = f.at
		}
		q.Kinds = append(q.Kinds, seen)
	}
	asking, end := context.WithCancel(ctx)
	defer end()
	base := c.base // the next round may replace the field before this goroutine starts
	go func() {    // ends with the call
		if base.Wait(asking) == nil {
			end()
		}
	}()
	list, err := ListMethod.Call(asking, c.Caller, c.Header(), q)
	if c.base.Abandoned() && ctx.Err() == nil { // what a restore has taken away is missed until it is copied
		return c.round(ctx)
	}
	if err == nil && len(list.Kinds) != len(c.Kinds) {
		err = errors.New("response from the primary datacenter does not match the request")
	}
	if err != nil {
		c.forget() // it may come back as another cluster
		if rpc.CodeOf(err) == rpc.PermissionDenied {
			return fmt.Errorf("replication token: %w", err)
		}
		return err
	}
	return c.copy(ctx, list)
}
