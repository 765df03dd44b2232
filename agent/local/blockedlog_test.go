package local

import (
	"log/slog"
	"runtime"
	"strings"
	"testing"
	"time"

	"lictor/catalog"
	"lictor/internal/acl"
)

// A blockingLog blocks at the first line that contains text, until resume is closed.
type blockingLog struct {
	text            string
	blocked, resume chan struct{}
}

func (l *blockingLog) Write(line []byte) (int, error) {
	if strings.Contains(string(line), l.text) {
		select {
		case l.blocked <- struct{}{}:
			<-l.resume
		case <-l.resume:
		}
	}
	return len(line), nil
}

func TestBlockedSyncLogDoesNotLockTheState(t *testing.T) {
	for _, result := range []error{nil, acl.ErrNotFound} {
		log := &blockingLog{text: "shop"}
		configure := func(c *Config) {
			log.blocked, log.resume = make(chan struct{}), make(chan struct{})
			c.Log = slog.New(slog.NewTextHandler(log, nil))
		}
		running(t, configure, func(b *fixture) {
			defer close(log.resume)
			b.mem.failWith(func(string, *catalog.Register, *catalog.Deregister) error {
				time.Sleep(time.Second) // until register has returned
				return result
			})
			b.register(&catalog.ServiceDefinition{Name: "shop"})
			<-log.blocked
			for tries := 0; !b.mu.TryLock(); tries++ { // fake time stands still while a goroutine waits for a mutex
				if tries == 10_000_000 {
					b.t.Fatalf("the state is locked while a write with the result %v is logged", result)
				}
				runtime.Gosched()
			}
			b.mu.Unlock()
		})
	}
}
