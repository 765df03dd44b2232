package federationstate

import (
	"context"
	"fmt"
	"maps"
	"sync"
	"time"

	"lictor/internal/foundation/problem"
	"lictor/internal/foundation/ratelimit"
	"lictor/internal/foundation/retry"
	"lictor/internal/rpc"
)

const (
	minInterval  = time.Second      // between two rounds, which limits the rate of writes
	maxBackoff   = 15 * time.Second // between two failed rounds
	callTimeout  = 10 * time.Second // of an RPC to another datacenter, except a blocking query
	warnInterval = 15 * time.Minute // between two warnings of a kind
	pushRetry    = 5 * time.Second
	pushRepeat   = time.Minute // a secondary datacenter loses a pushed state if it restores a snapshot
)

// Run is the leader task. It stores this datacenter's state. The primary datacenter also pushes it, and a secondary one reports it
// and replicates the other states.
func (s *Service) Run(ctx context.Context) {
	if !s.Configured {
		return
	}
	var wg sync.WaitGroup
	defer wg.Wait()
	wg.Go(func() { s.repeat(ctx, s.warning("failed to store this datacenter's federation state", s.storeLocal)) })
	if s.Primary == "" {
		p := &pusher{Service: s, sent: map[string]sentPush{}, warnings: ratelimit.NewThrottle(warnInterval)}
		s.repeat(ctx, s.warning("failed to push the federation state to the secondary datacenters", p.round))
		return
	}
	const subject = "federation states"
	defer s.Problems.Report(problem.ReplicationFailed, subject, nil)
	exchange := &secondary{Service: s}
	s.repeat(ctx, func(ctx context.Context) error {
		err := exchange.round(ctx)
		s.Problems.Report(problem.ReplicationFailed, subject, err)
		return err
	})
}

// warning returns a round that logs its failures.
func (s *Service) warning(failure string, round func(context.Context) error) func(context.Context) error {
	warnings := ratelimit.NewThrottle(warnInterval)
	return func(ctx context.Context) error {
		err := round(ctx)
		if err != nil && ctx.Err() == nil && warnings.Allow(string(rpc.CodeOf(err))) {
			s.Logger.Warn(failure, "error", err)
		}
		return err
	}
}

// repeat runs rounds while the feature is in effect, until ctx ends. A round ends by waiting for the next change.
func (s *Service) repeat(ctx context.Context, round func(context.Context) error) {
	interval := max(s.Interval, minInterval)
	backoff := retry.Backoff{Min: interval, Max: max(interval, maxBackoff)}
	for ctx.Err() == nil {
		if tx := s.Log.DB().Read(); !s.inEffect(tx) {
			_ = tx.Watch().Wait(ctx) // the loop checks ctx
			continue
		}
		start := time.Now()
		err := round(ctx)
		if err == nil {
			backoff.Reset()
			retry.Wait(ctx, nil, interval-time.Since(start))
			continue
		}
		retry.Wait(ctx, nil, backoff.Next())
	}
}

// storeLocal stores the gateways of the local catalog if they have changed, and otherwise waits until they may have.
func (s *Service) storeLocal(ctx context.Context) error {
	tx := s.Log.DB().Read()
	gateways := summarize(LocalGateways(tx))
	if Stored(tx, s.Datacenter).hasGateways(gateways) {
		return tx.Watch().Wait(ctx)
	}
	return s.write(ctx, &Change{Upserts: []*State{{Datacenter: s.Datacenter, MeshGateways: gateways, UpdatedAt: time.Now().UTC()}}})
}

// A pusher sends the primary datacenter's state to each datacenter that has reported its own.
type pusher struct {
	*Service
	warnings *ratelimit.Throttle
	sent     map[string]sentPush // by datacenter
}

// A sentPush is a push that a datacenter has answered.
type sentPush struct {
	index uint64 // the state's ModifyIndex
	at    time.Time
}

func (p *pusher) round(ctx context.Context) error {
	tx := p.Log.DB().Read()
	if own := Stored(tx, p.Datacenter); own != nil {
		maps.DeleteFunc(p.sent, func(_ string, s sentPush) bool { return s.index != own.ModifyIndex || time.Since(s.at) > pushRepeat })
		var due []string
		for other := range Table.All(tx.Unwatched()) {
			if _, sent := p.sent[other.Datacenter]; !sent && other != own {
				due = append(due, other.Datacenter)
			}
		}
		if err := p.push(ctx, own, due); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, pushRetry)
	defer cancel()
	_ = tx.Watch().Wait(ctx) // the timeout starts the next round too
	return nil
}

// push sends a state to datacenters in parallel. It logs neither an outage nor that a datacenter lacks the method.
func (p *pusher) push(ctx context.Context, own *State, datacenters []string) (err error) {
	if len(datacenters) == 0 {
		return nil
	}
	var signed Push
	if signed.State, err = own.MarshalMsg(nil); err != nil {
		return err
	}
	if signed.Chain, signed.Signature, err = p.Signer.SignAsServer(signed.State); err != nil {
		return fmt.Errorf("sign the state: %w", err)
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	errs := make([]error, len(datacenters))
	var wg sync.WaitGroup
	for i, datacenter := range datacenters {
		wg.Go(func() { _, errs[i] = PushMethod.Call(ctx, p.Caller, rpc.Header{Datacenter: datacenter}, &signed) })
	}
	wg.Wait()
	for i, datacenter := range datacenters {
		code := rpc.CodeOf(errs[i])
		if code == rpc.PermissionDenied && p.warnings.Allow(datacenter) {
			p.Logger.Warn("a datacenter refused this one's federation state: check its primary_datacenter and CA", "datacenter", datacenter, "error", errs[i])
		}
		if errs[i] == nil || code == rpc.NotImplemented || code == rpc.PermissionDenied {
			p.sent[datacenter] = sentPush{own.ModifyIndex, time.Now()}
		}
	}
	return nil
}
