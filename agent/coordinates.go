package agent

import (
	"context"
	"math/rand/v2"
	"time"

	"lictor/agent/agentenv"
	"lictor/catalog/coordinate"
	"lictor/internal/retry"
	"lictor/internal/rpc"
)

// coordinateUpdater sends the agent's network coordinate to the servers.
type coordinateUpdater struct {
	*agentenv.Env
	pools  *gossipPools
	caller rpc.Caller
}

// start sends coordinate updates periodically. The interval grows with the cluster to meet sync_coordinate_rate_target.
func (u *coordinateUpdater) start() {
	if u.Cfg.Gossip.NoCoordinates {
		return
	}
	u.Tasks.Go(func() {
		for {
			every := u.interval()
			if !retry.Wait(u.Ctx, nil, every+rand.N(every)) {
				return
			}
			u.update()
		}
	})
}

// interval returns the minimum time between updates.
func (u *coordinateUpdater) interval() time.Duration {
	i := &u.Cfg.Internal
	return max(coordinate.Pacing{Rate: i.CoordinateRate, Min: i.CoordinateMin}.Interval(u.pools.lan.NumMembers()), time.Millisecond)
}

// update sends one coordinate update.
func (u *coordinateUpdater) update() {
	at, err := u.pools.lan.Coordinate()
	if err != nil {
		return
	}
	c := coordinate.Coordinate(at)
	ctx, cancel := context.WithTimeout(u.Ctx, u.interval())
	defer cancel()
	update := &coordinate.Update{Datacenter: u.Cfg.Node.Datacenter, Node: u.Cfg.Node.Name, Segment: u.Cfg.Paid.Segment, Coord: &c}
	if _, err := coordinate.UpdateMethod.Call(ctx, u.caller, rpc.Header{Token: u.Tokens.Agent()}, update); err != nil && u.Ctx.Err() == nil {
		u.Log.Debug("failed to update network coordinate", "error", err)
	}
}
