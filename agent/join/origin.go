package join

import (
	"context"
	"slices"
	"time"

	"lictor/gossip"
	"lictor/internal/foundation/fanout"
	"lictor/raftstore"
)

// findCopies asks the current servers when they restored the data of each former cluster.
func (l *Loop) findCopies(ctx context.Context) (copies []clusterCopy) {
	current := l.cfg.Pool.ClusterID()
	for former, lastContact := range l.former().LastContacts() { // before the RPCs, so that their delay makes no copy look newer
		copies = append(copies, clusterCopy{former: former, current: current, silence: time.Since(lastContact)})
	}
	if current == "" || len(copies) == 0 {
		return nil
	}
	servers := slices.DeleteFunc(l.cfg.Pool.Servers(), func(m gossip.Member) bool { return m.Status != gossip.StatusAlive || m.Meta.ClusterID != current })
	origins, _ := fanout.Call(servers, func(m gossip.Member) (origin raftstore.Origin, err error) {
		err = l.call(ctx, m, raftstore.OriginMethod.Name, &origin)
		return origin, err
	})
	for i, c := range copies {
		copies[i].age = copyAge(origins, c.former, current)
	}
	return copies
}

// copyAge returns the age of current's copy of former, or a negative value. The server that made the restore decides. Without it,
// the highest age counts, so that one slow clock cannot make a staging copy look new.
func copyAge(origins []raftstore.Origin, former, current string) time.Duration {
	age := time.Duration(-1)
	for _, origin := range origins {
		for _, a := range slices.Backward(origin.Ancestors) {
			if origin.Cluster != current || a.Cluster != former {
				continue
			}
			if a.SameClock {
				return a.Age
			}
			age = max(age, a.Age)
			break
		}
	}
	return age
}
