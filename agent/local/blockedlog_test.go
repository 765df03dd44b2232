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

// A lineFunc is called with each line of a log.
type lineFunc func(line string)

func (f lineFunc) Write(line []byte) (int, error) {
	f(string(line))
	return len(line), nil
}

func TestRegistrationWarningsDoNotLockTheState(t *testing.T) {
	var observe lineFunc
	configure := func(c *Config) {
		c.Log = slog.New(slog.NewTextHandler(lineFunc(func(line string) {
			if strings.Contains(line, "check moved") || strings.Contains(line, "this node's own") {
				observe(line)
			}
		}), nil))
	}
	running(t, configure, func(b *fixture) {
		lines := 0
		observe = func(line string) {
			lines++
			for tries := 0; !b.mu.TryLock(); tries++ { // the syncer may hold it briefly
				if tries == 10_000_000 {
					b.t.Errorf("the state is locked while it logs %s", line)
					return
				}
				runtime.Gosched()
			}
			b.mu.Unlock()
		}
		for name, id := range map[string]string{"shop": "shared", "cart": "shared", "web": serfHealth} {
			check := ttl(time.Minute)
			check.ID = id
			b.register(&catalog.ServiceDefinition{Name: name, Checks: []*catalog.CheckDefinition{check}})
		}
		if lines != 2 {
			b.t.Errorf("got %d warnings, want one for the moved check and one for the reserved ID", lines)
		}
	})
}
