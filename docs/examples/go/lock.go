package main

import (
	"context"
	"log"
	"time"

	"github.com/hashicorp/consul/api"
)

// lockDelay is how long nobody can acquire the lock after its holder's session is invalidated.
const lockDelay = 5 * time.Second

// A lock contends for lockKey.
type lock struct {
	client  *api.Client
	owner   string
	session string
	held    bool
}

// poll reports whether the servers have just confirmed that we hold the lock. An error counts as losing it.
func (l *lock) poll() bool {
	held, err := l.contend()
	if err != nil {
		log.Printf("failed to confirm the lock: %v", err)
	}
	if held && !l.held {
		log.Print("lock acquired")
	} else if !held && l.held {
		log.Print("lock lost")
	}
	l.held = held
	return held
}

// contend renews or creates the session, reads the key, and tries to acquire it if it is free.
func (l *lock) contend() (held bool, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	write := new(api.WriteOptions).WithContext(ctx)
	if l.session == "" {
		l.session, _, err = l.client.Session().Create(&api.SessionEntry{Name: l.owner, TTL: "10s", LockDelay: lockDelay}, write)
		if err != nil {
			return false, err
		}
	}
	session, _, err := l.client.Session().Renew(l.session, write)
	if err != nil {
		return false, err // Keep the session: it may outlive an agent restart.
	}
	if session == nil { // invalidated
		l.session = ""
		return false, nil
	}
	pair, _, err := l.client.KV().Get(lockKey, (&api.QueryOptions{RequireConsistent: true}).WithContext(ctx))
	if err != nil {
		return false, err
	}
	if pair != nil && pair.Session != "" {
		return pair.Session == l.session, nil
	}
	held, _, err = l.client.KV().Acquire(&api.KVPair{Key: lockKey, Value: []byte(l.owner), Session: l.session}, write)
	return held, err
}

// release frees the key before it destroys the session, so that the next holder need not wait for the lock delay.
func (l *lock) release() error {
	if l.session == "" {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	write := new(api.WriteOptions).WithContext(ctx)
	if _, _, err := l.client.KV().Release(&api.KVPair{Key: lockKey, Session: l.session}, write); err != nil {
		return err
	}
	_, err := l.client.Session().Destroy(l.session, write)
	return err
}
