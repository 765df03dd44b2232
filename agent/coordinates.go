package agent

import (
	"context"
	"math/rand/v2"
	"time"

	"lictor/catalog/coordinate"
	"lictor/internal/foundation/problem"
	"lictor/internal/foundation/retry"
	"lictor/internal/rpc"
)

// startCoordinateUpdates periodically sends the agent's network coordinate to the servers.
func (a *Agent) startCoordinateUpdates() {
	if a.Cfg.Gossip.NoCoordinates {
		return
	}
	a.tasks.Go(func() {
		for {
			interval := a.coordinateInterval()
			if !retry.Wait(a.ctx, nil, interval+rand.N(interval)) {
				return
			}
			a.updateCoordinate()
		}
	})
}

// coordinateInterval returns the minimum time between updates. It grows with the cluster to meet sync_coordinate_rate_target.
func (a *Agent) coordinateInterval() time.Duration {
	i := &a.Cfg.Internal
	return max(coordinate.UpdateRate{Rate: i.CoordinateRate, Min: i.CoordinateMin}.Interval(a.pools.lan.NumMembers()), time.Millisecond)
}

func (a *Agent) updateCoordinate() {
	current, err := a.pools.lan.Coordinate()
	if err != nil {
		return
	}
	c := coordinate.Coordinate(current)
	ctx, cancel := context.WithTimeout(a.ctx, a.coordinateInterval())
	defer cancel()
	update := &coordinate.Update{Datacenter: a.Cfg.Node.Datacenter, Node: a.Cfg.Node.Name, Segment: a.Cfg.Paid.Segment, Coord: &c}
	_, err = coordinate.UpdateMethod.Call(ctx, a.caller, rpc.Header{Token: a.Tokens.Agent(), Agent: true}, update)
	if err == nil || rpc.CodeOf(err) == rpc.PermissionDenied { // other loops report the other errors
		a.Problems.Report(problem.CoordinatesDenied, "", err)
	}
	if err != nil && a.ctx.Err() == nil {
		a.Log.Debug("failed to update network coordinate", "error", err)
	}
}
