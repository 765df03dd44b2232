//go:build e2e

package migration

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/hashicorp/consul/api"
	"github.com/miekg/dns"

	"lictor/internal/test/kit/proccluster"
)

// errWrong marks an answer that is wrong, as opposed to a request that failed.
var errWrong = errors.New("wrong answer")

// load runs a writer, a lock holder, a watcher and DNS lookups on each client.
type load struct {
	c       *cluster
	ctx     context.Context
	stop    func()
	workers sync.WaitGroup
	locks   map[string]string // session by key
	remotes []*agent          // clients whose requests go to another datacenter

	mu           sync.Mutex // guards the fields below
	acknowledged []string
	lastSuccess  map[string]time.Time     // by worker
	longestPause map[string]time.Duration // by worker
}

func startLoad(c *cluster, clients []*agent) *load {
	ctx, cancel := context.WithCancel(c.Context())
	l := &load{c: c, ctx: ctx, locks: map[string]string{}, lastSuccess: map[string]time.Time{}, longestPause: map[string]time.Duration{}}
	l.stop = func() { cancel(); l.workers.Wait() }
	c.Cleanup(l.stop)
	for _, a := range clients {
		l.repeat("write "+a.Name, 10*time.Millisecond, l.writer(a))
		l.repeat("lock "+a.Name, 200*time.Millisecond, l.lockHolder(a))
		l.repeat("watch "+a.Name, 50*time.Millisecond, l.watcher(a, len(clients)))
		l.repeat("DNS "+a.Name, 50*time.Millisecond, resolver(a, len(clients)))
	}
	l.awaitProgress()
	return l
}

func (l *load) repeat(name string, interval time.Duration, step func() error) {
	l.succeeded(name)
	l.workers.Go(func() {
		for reported := false; l.ctx.Err() == nil; time.Sleep(interval) {
			if err := step(); err == nil {
				l.succeeded(name)
			} else if !reported && (errors.Is(err, errWrong) || strings.Contains(err.Error(), "ACL not found")) {
				reported = true
				l.c.Errorf("%s at %s: %v", name, time.Now().Format(time.StampMilli), err)
			}
		}
	})
}

func (l *load) succeeded(name string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if last, ok := l.lastSuccess[name]; ok {
		l.longestPause[name] = max(l.longestPause[name], time.Since(last).Round(100*time.Millisecond))
	}
	l.lastSuccess[name] = time.Now()
}

// awaitProgress waits until every worker has succeeded again, and returns their longest pauses since the previous call.
func (l *load) awaitProgress() (pauses string) {
	l.c.Helper()
	since := time.Now().Add(500 * time.Millisecond)
	proccluster.Eventually(l.c, "every worker succeeds", func() error {
		l.mu.Lock()
		defer l.mu.Unlock()
		for name, last := range l.lastSuccess {
			if last.Before(since) {
				return fmt.Errorf("%s is failing", name)
			}
		}
		pauses = fmt.Sprint(l.longestPause)
		clear(l.longestPause)
		return nil
	})
	return pauses
}

func (l *load) writer(a *agent) func() error {
	n := 0
	return func() error {
		n++
		key := fmt.Sprintf("app/data/%s/%d", a.Name, n)
		if _, err := a.app.KV().Put(&api.KVPair{Key: key, Value: []byte(key)}, new(api.WriteOptions).WithContext(l.ctx)); err != nil {
			return err
		}
		l.mu.Lock()
		defer l.mu.Unlock()
		l.acknowledged = append(l.acknowledged, key)
		return nil
	}
}

func (l *load) lockHolder(a *agent) func() error {
	key := "app/lock/" + a.Name
	var session string
	proccluster.Eventually(l.c, "a session is created", func() (err error) {
		session, _, err = a.app.Session().Create(&api.SessionEntry{TTL: "60s"}, nil)
		return err
	})
	proccluster.Eventually(l.c, "the lock is acquired", func() error {
		_, _, err := a.app.KV().Acquire(&api.KVPair{Key: key, Session: session}, nil)
		return err
	})
	l.locks[key] = session
	return func() error {
		renewed, _, err := a.app.Session().Renew(session, new(api.WriteOptions).WithContext(l.ctx))
		if err != nil {
			return err
		}
		pair, _, err := a.app.KV().Get(key, new(api.QueryOptions).WithContext(l.ctx))
		if err == nil && (renewed == nil || pair == nil || pair.Session != session) {
			return fmt.Errorf("%w: session %+v, lock %+v", errWrong, renewed, pair)
		}
		return err
	}
}

func (l *load) watcher(a *agent, instances int) func() error {
	var index uint64
	return func() error {
		options := api.QueryOptions{WaitIndex: index, WaitTime: 500 * time.Millisecond}
		entries, meta, err := a.app.Health().Service("web", "", true, options.WithContext(l.ctx))
		if err != nil {
			return err
		}
		if len(entries) != instances || meta.LastIndex < index {
			return fmt.Errorf("%w: %d instances at index %d, after index %d", errWrong, len(entries), meta.LastIndex, index)
		}
		index = meta.LastIndex
		return nil
	}
}

func lookUpWeb(a *agent) (*dns.Msg, error) {
	return dns.Exchange(new(dns.Msg).SetQuestion("web.service.consul.", dns.TypeSRV), a.dnsAddr)
}

func resolver(a *agent, instances int) func() error {
	return func() error {
		reply, err := lookUpWeb(a)
		switch {
		case err != nil:
			return err
		case reply.Rcode == dns.RcodeServerFailure:
			return errors.New("SERVFAIL")
		case len(reply.Answer) != instances:
			return fmt.Errorf("%w: %v", errWrong, reply)
		}
		return nil
	}
}

// verify checks that the agent returns every acknowledged write and that every lock is still held.
func (l *load) verify(a *agent) {
	l.c.Helper()
	l.mu.Lock()
	acknowledged := slices.Clone(l.acknowledged)
	l.mu.Unlock()
	stored := map[string]api.KVPair{}
	proccluster.Eventually(l.c, "a read succeeds on "+a.Name, func() error {
		pairs, _, err := a.app.KV().List("app/", &api.QueryOptions{RequireConsistent: true})
		for _, p := range pairs {
			stored[p.Key] = *p
		}
		return err
	})
	for _, key := range acknowledged {
		if string(stored[key].Value) != key {
			l.c.Fatalf("acknowledged write %s is lost", key)
		}
	}
	for key, session := range l.locks {
		if stored[key].Session != session || stored[key].LockIndex != 1 {
			l.c.Fatalf("lock %s is lost: %+v", key, stored[key])
		}
	}
	l.c.Logf("%d acknowledged writes and %d locks are intact", len(acknowledged), len(l.locks))
}
