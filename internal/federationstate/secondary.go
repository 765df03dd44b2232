package federationstate

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"lictor/internal/rpc"
	"lictor/internal/state"
)

// restoreGrace is how long a secondary datacenter retains a state that the primary has lost, or has only an older copy of.
// After a restore of the primary, the state's datacenter reports it again within that time.
const restoreGrace = 2 * maxBackoff

// A secondary reports this datacenter's state to the primary datacenter, and replicates all others.
type secondary struct {
	*Service
	behindSince map[string]time.Time // when the primary's copy was first seen to be missing or older, by datacenter
}

func (s *secondary) round(ctx context.Context) error {
	limited, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	states, index, err := s.ReadPrimary(limited, 0)
	if err != nil {
		s.behindSince = nil // the other datacenters may be unable to report too
		return fmt.Errorf("list the states of datacenter %q with acl.tokens.replication: %w", s.Primary, err)
	}
	for _, remote := range states {
		if err := remote.Validate(); err != nil {
			return err
		}
	}
	// After the barrier, this server's state is not older than any report in the list, even one of a later leader.
	if _, err := s.Log.ReadBarrier(limited, state.ReadOptions{Consistency: state.Consistent}); err != nil {
		return err
	}
	tx := s.Log.DB().Read()
	own := Stored(tx, s.Datacenter)
	if err := errors.Join(s.replicate(ctx, states), s.report(limited, own, find(states, s.Datacenter))); err != nil {
		return err
	}
	s.await(ctx, tx.Watch(), index)
	return nil
}

// await blocks until this datacenter's state or the primary's list changes, or the blocking query ends otherwise.
func (s *secondary) await(ctx context.Context, local *state.WatchSet, index uint64) {
	var wg sync.WaitGroup
	defer wg.Wait()
	ctx, cancel := context.WithTimeout(ctx, restoreGrace)
	defer cancel()
	wg.Go(func() {
		_ = local.Wait(ctx)
		cancel()
	})
	_, _, _ = s.ReadPrimary(ctx, max(index, 1)) // the next round reports a failure that lasts
}

func find(states []*State, datacenter string) *State {
	if i := slices.IndexFunc(states, func(s *State) bool { return strings.EqualFold(s.Datacenter, datacenter) }); i >= 0 {
		return states[i]
	}
	return nil
}

// report sends own unless the primary has it. The check-and-set keeps a delayed report from replacing a later one.
func (s *secondary) report(ctx context.Context, own, inPrimary *State) error {
	if own == nil || inPrimary.hasGateways(own.MeshGateways) {
		return nil
	}
	r := &Report{State: &State{Datacenter: own.Datacenter, MeshGateways: own.MeshGateways, UpdatedAt: own.UpdatedAt}, CAS: new(inPrimary.modifyIndex())}
	if _, err := ReportMethod.Call(ctx, s.Caller, rpc.Header{Datacenter: s.Primary, Token: s.Token()}, r); err != nil {
		return fmt.Errorf("report the mesh gateways to datacenter %q with acl.tokens.replication: %w", s.Primary, err)
	}
	return nil
}

// replicate makes the states of the other datacenters equal to the primary's list. It never deletes the state of the primary or of
// a datacenter with live servers.
func (s *secondary) replicate(ctx context.Context, states []*State) error {
	if err := s.mu.Lock(ctx); err != nil {
		return err
	}
	defer s.mu.Unlock()
	before := s.behindSince
	s.behindSince = map[string]time.Time{}
	overdue := func(datacenter string) bool {
		since, ok := before[datacenter]
		if !ok {
			since = time.Now()
		}
		s.behindSince[datacenter] = since
		return time.Since(since) >= restoreGrace
	}
	tx := s.Log.DB().ReadUnwatched()
	var change Change
	for _, remote := range states {
		stored, replica := Stored(tx, remote.Datacenter), remote.replica()
		write := !stored.hasGateways(replica.MeshGateways)
		switch {
		case strings.EqualFold(remote.Datacenter, s.Datacenter):
			continue
		case stored != nil && remote.ModifyIndex < stored.PrimaryModifyIndex: // a rebuilt primary has lower indexes for good
			write = overdue(stored.Datacenter)
		case stored != nil && strings.EqualFold(remote.Datacenter, s.Primary): // Push compares the index
			write = write || remote.ModifyIndex > stored.PrimaryModifyIndex
		}
		if write {
			change.Upserts = append(change.Upserts, replica)
		}
	}
	for stored := range Table.All(tx) {
		name := stored.Datacenter
		needed := strings.EqualFold(name, s.Datacenter) || strings.EqualFold(name, s.Primary) || find(states, name) != nil || s.IsAlive(name)
		if !needed && overdue(name) {
			change.Deletes = append(change.Deletes, name)
		}
	}
	return s.write(ctx, &change)
}
