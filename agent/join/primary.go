package join

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"lictor/agent/config"
	"lictor/gossip"
	"lictor/internal/foundation/problem"
	"lictor/internal/foundation/retry"
)

// defaultGatewayPort is that of lictor connect envoy. Cloud discovery returns no ports.
const defaultGatewayPort = "8443"

// ErrRefused ends the error of a join that only an operator may do.
var ErrRefused = errors.New("behind mesh gateways, the command is lictor join -wan NODE.DC/ADDRESS")

// A Primary joins the primary datacenter through its mesh gateways. The exported fields must not change after the first call.
type Primary struct {
	Datacenter string
	Configured []string      // primary_gateways
	Interval   time.Duration // between attempts; the first retries are faster
	Log        *slog.Logger
	Problems   *problem.Tracker
	Tick       retry.Tick

	discoverer Discoverer

	mu         sync.Mutex // guards the fields below
	discovered []string   // by the cloud auto-join entries
	failure    error
}

// Gateways returns primary_gateways as host:port, with the results of the last cloud discovery. It does not block, and never returns nil.
func (p *Primary) Gateways() []string {
	p.mu.Lock()
	defer p.mu.Unlock()
	addresses := []string{}
	for _, address := range slices.Concat(p.Configured, p.discovered) {
		if config.IsCloudAutoJoin(address) {
			continue
		}
		if _, _, err := net.SplitHostPort(address); err != nil {
			address = net.JoinHostPort(strings.Trim(address, "[]"), defaultGatewayPort)
		}
		addresses = append(addresses, address)
	}
	return addresses
}

// Failure returns why the last join failed, or nil while a server of the primary is alive.
func (p *Primary) Failure() error {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.failure
}

func (p *Primary) setFailure(err error) {
	p.Problems.Report(problem.WANJoinFailed, "primary_gateways", err, "primary_datacenter", p.Datacenter, "primary_gateways", p.Gateways(),
		"fix", "check primary_gateways, and that the primary's mesh gateways run with -expose-servers")
	p.mu.Lock()
	defer p.mu.Unlock()
	p.failure = err
}

// Run joins whenever wanted is true and the goal's pool has no live server of the primary, until ctx ends. As with retry_join_wan,
// only the first join is not subject to the goal's check.
func (p *Primary) Run(ctx context.Context, goal *WANGoal, wanted func() bool) {
	missing := func() bool {
		goal.Unmet() // records the identities for the check
		return ClusterIdentities(goal.Pool.Servers())[p.Datacenter] == nil
	}
	joined := false
	check := func(remote []gossip.Member) error {
		if !joined {
			return nil
		}
		if err := goal.check(remote); err != nil {
			return fmt.Errorf("%w; %w", err, ErrRefused)
		}
		return nil
	}
	for {
		if missing() && wanted() {
			p.rejoin(ctx, func() bool { return missing() && wanted() }, func() error { return goal.Pool.JoinThroughGateways(ctx, p.Datacenter, check) })
		}
		if ctx.Err() == nil && !joined { // after ctx has ended, check may still be running
			joined = !missing()
		}
		if retry.Sleep(ctx, p.Tick.Next(checkInterval)) != nil {
			return
		}
	}
}

// rejoin repeats join while needed is true.
func (p *Primary) rejoin(ctx context.Context, needed func() bool, join func() error) {
	log := p.Log.With("primary_datacenter", p.Datacenter)
	log.Info("joining the primary datacenter through its mesh gateways")
	defer p.setFailure(nil)
	attempts := retry.Backoff{Min: minBackoff, Max: max(p.Interval, minBackoff), Jitter: true}
	var attemptDue time.Time
	for ; ctx.Err() == nil && needed(); retry.Wait(ctx, nil, checkInterval/2) {
		if time.Now().Before(attemptDue) {
			continue
		}
		err := p.attempt(ctx, join)
		if err == nil && !needed() {
			log.Info("joined the primary datacenter through its mesh gateways")
			return
		}
		if err == nil {
			err = errors.New("the primary responded, but WAN gossip lists none of its servers as alive")
		}
		p.setFailure(err)
		attemptDue = time.Now().Add(attempts.Next())
	}
}

// attempt repeats cloud discovery, and joins. The earlier results stay if discovery fails.
func (p *Primary) attempt(ctx context.Context, join func() error) error {
	entries := slices.DeleteFunc(slices.Clone(p.Configured), func(entry string) bool { return !config.IsCloudAutoJoin(entry) })
	found, discoverErr := p.discoverer.Discover(ctx, entries)
	if len(found) > 0 {
		p.mu.Lock()
		p.discovered = found
		p.mu.Unlock()
	}
	if err := join(); err != nil {
		return errors.Join(discoverErr, err)
	}
	return nil
}
