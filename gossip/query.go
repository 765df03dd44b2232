package gossip

import (
	"context"

	"github.com/hashicorp/serf/serf"
)

// withQueryLock runs a call that sends serf queries or changes the tags. Serf does not synchronize these: two queries can get the
// same Lamport time, so that one loses its responses, and a query reads the local node while a tag update writes it.
// ctx limits only the wait for the lock.
func (p *Pool) withQueryLock(ctx context.Context, call func(*serf.Serf) error) error {
	if err := p.queryLock.Lock(ctx); err != nil {
		return err
	}
	defer p.queryLock.Unlock()
	s, err := p.running()
	if err != nil {
		return err
	}
	return call(s)
}
