package catalogsync

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"lictor/internal/apiclient"
	"lictor/internal/foundation/kvlock"
	"lictor/internal/foundation/retry"
)

// markerName names the leader's session, the instance that claims the node for one cluster, and that instance's check. The check
// follows the session, so it is critical while no sync runs.
const markerName = "lictor-k8s-sync"

// registeredFlag is the KV flags value of the lock once its holder has written every Service, or was refused.
const registeredFlag = 1

// releaseTimeout limits how long a stopping leader tries to destroy its session.
const releaseTimeout = 3 * time.Second

var (
	errNodeConflict = errors.New("the catalog node is in use")
	errLostElection = errors.New("another replica acquired the lock")
)

// lockPrefix is in lower case, because node names ignore case. A cluster ID follows it.
func lockPrefix(node string) string { return "lictor-k8s/sync/" + strings.ToLower(node) + "/" }

func (s *syncer) lockKey() string { return lockPrefix(s.node) + s.cluster }

// campaign alternates between standby and leader until ctx ends.
func (s *syncer) campaign(ctx context.Context) {
	backoff := newBackoff(s.sessionTTL)
	for ctx.Err() == nil {
		began := time.Now()
		err := s.standBy(ctx)
		if err == nil {
			err = s.lead(ctx)
		}
		if ctx.Err() != nil {
			return
		}
		if !errors.Is(err, errLostElection) {
			s.status.setError(err)
			s.log.Error("not updating the catalog", "error", err)
		}
		if time.Since(began) > backoff.Max {
			backoff.Reset()
		}
		_ = backoff.Sleep(ctx)
	}
}

type lock struct {
	Key, Session string
	Value        []byte
	Flags        uint64
}

// readLock is a blocking query for the lock. It returns the zero lock if the key is missing.
func (s *syncer) readLock(ctx context.Context, index uint64) (lock, uint64, error) {
	answer, err := s.agent.block(ctx, "/v1/kv/"+s.lockKey(), index, s.sessionTTL)
	if err != nil || answer.Missing {
		return lock{}, 0, err
	}
	var locks [1]lock
	err = json.Unmarshal(answer.Body, &locks)
	return locks[0], answer.NextIndex(index), err
}

// standBy returns nil once the lock is free and the Kubernetes cache is current.
func (s *syncer) standBy(ctx context.Context) error {
	var index uint64
	for {
		for !s.source.current() {
			index = 0
			if !retry.Wait(ctx, s.source.wake, time.Second) {
				return ctx.Err()
			}
		}
		holder, next, err := s.readLock(ctx, index)
		if err != nil {
			return err
		}
		switch {
		case !s.source.current():
		case holder.Session == "":
			return nil
		case string(holder.Value) == s.identity: // an earlier term's session, which a failed release or a snapshot restore left
			return s.agent.destroySession(ctx, holder.Session)
		case index == 0:
			s.log.Info("standing by", "leader", string(holder.Value))
			s.status.setError(nil)
		}
		index = next
	}
}

// prepareNode creates the node if it is missing, and checks that this cluster may use it. It returns the index of the marker, or 0.
func (s *syncer) prepareNode(ctx context.Context) (markerIndex uint64, err error) {
	var found nodeServices
	filter := fmt.Sprintf(`ID == %q or (%q in Meta and Meta[%[2]q] != %q)`, markerName, metaCluster, s.cluster)
	_, err = s.agent.get(ctx, "/v1/catalog/node-services/"+s.node, filter, &found)
	if err != nil {
		return 0, err
	}
	if found.Node == nil {
		node := catalogNode{Node: s.node, Address: "127.0.0.1", Meta: map[string]string{metaSource: "kubernetes"}}
		if err := s.agent.transact(ctx, op{Node: &nodeOp{Verb: "cas", Node: node}}); err != nil {
			return 0, fmt.Errorf("register node %s: %w", s.node, err)
		}
		return 0, nil
	}
	if found.Node.ID != "" && found.Node.Meta[metaSource] != "kubernetes" {
		return 0, fmt.Errorf("%w: %s belongs to an agent; set another -consul-node-name", errNodeConflict, s.node)
	}
	var owner *instance
	for _, i := range found.Services {
		if owner == nil || i.ID == markerName {
			owner = i
		}
	}
	switch {
	case owner == nil:
		return 0, nil
	case owner.Meta[metaCluster] == s.cluster:
		return owner.ModifyIndex, nil
	}
	return 0, fmt.Errorf("%w: %s belongs to Kubernetes cluster %q, and this is %q; set another -consul-node-name, or deregister the node if "+
		"that cluster is gone", errNodeConflict, s.node, owner.Meta[metaCluster], s.cluster)
}

// sessionCheck returns an operation that registers a check which follows the sessions with the check's ID as their name.
func (s *syncer) sessionCheck(c check) op {
	c.Node, c.Type, c.Status, c.Definition.SessionName = s.node, "session", passing, c.CheckID
	return op{Check: &checkOp{Verb: "set", Check: c}}
}

// acquire takes the lock and claims the node in one transaction.
func (s *syncer) acquire(ctx context.Context, session string, markerIndex uint64) error {
	marker := &instance{ID: markerName, Service: markerName, ModifyIndex: markerIndex, Meta: map[string]string{metaSource: "kubernetes", metaCluster: s.cluster}}
	return s.agent.transact(ctx,
		op{KV: &kvOp{Verb: "lock", Key: s.lockKey(), Session: session, Value: []byte(s.identity)}},
		op{Service: &serviceOp{Verb: "cas", Node: s.node, Service: marker}},
		s.sessionCheck(check{CheckID: markerName, ServiceID: markerName, Name: "Kubernetes sync",
			Notes: "Critical while no lictor-k8s sync is updating the instances on this node."}))
}

// lead serves one term as the leader, and returns why it ended. It returns at once if another replica wins the lock.
func (s *syncer) lead(ctx context.Context) error {
	markerIndex, err := s.prepareNode(ctx)
	if err != nil {
		return err
	}
	// The session makes the marker pass, so a replica that cannot read the catalog must not create one.
	if _, err := s.readNode(ctx); err != nil {
		return err
	}
	session, err := s.agent.createSession(ctx, s.node, markerName, s.sessionTTL)
	if err != nil && strings.Contains(err.Error(), "Invalid Session TTL") {
		return fmt.Errorf("-session-ttl=%s is below the servers' session_ttl_min; raise the flag or lower that setting: %w", s.sessionTTL, err)
	}
	if err != nil {
		return err
	}
	defer s.release(ctx, session)
	if err := s.acquire(ctx, session.ID, markerIndex); err != nil {
		if holder, _, _ := s.readLock(ctx, 0); holder.Session != "" && holder.Session != session.ID {
			return errLostElection
		}
		return fmt.Errorf("acquire the lock %s: %w", s.lockKey(), err)
	}
	s.log.Info("became the leader", "node", s.node, "cluster", s.cluster)
	s.status.setError(nil)
	s.status.leader.Set(1)
	defer s.status.resetLeaderGauges()

	ctx, resign := context.WithCancelCause(ctx)
	t := &term{syncer: s, session: session.ID}
	catalog := newCatalogWatcher(t)
	reconciler := newReconciler(t, catalog)
	renewal := kvlock.Renewal{TTL: s.sessionTTL, Interval: s.renewInterval(), Retry: s.sessionTTL / 20, Timeout: s.renewInterval(), IsGone: apiclient.NotFound}
	var tasks sync.WaitGroup
	tasks.Go(func() { session.KeepAlive(ctx, renewal, resign) })
	tasks.Go(func() { resign(t.monitorLock(ctx)) })
	tasks.Go(func() { resign(catalog.run(ctx)) })
	tasks.Go(func() { t.flagRegistered(ctx, reconciler.settled) })
	tasks.Go(func() { t.maintainExpiry(ctx, reconciler.settled) })
	resign(reconciler.run(ctx))
	tasks.Wait()
	return context.Cause(ctx)
}

func (s *syncer) release(ctx context.Context, session *kvlock.Session) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), releaseTimeout)
	defer cancel()
	if err := session.Destroy(ctx); err != nil {
		s.log.Warn("failed to release the lock; it will expire", "error", err)
	}
}

// A term is one period as the leader.
type term struct {
	*syncer
	session string
}

// write runs a transaction that commits only while this term holds the lock. The guard is operation 0.
func (t *term) write(ctx context.Context, ops ...op) error {
	guard := op{KV: &kvOp{Verb: "check-session", Key: t.lockKey(), Session: t.session}}
	err := t.agent.transact(ctx, append([]op{guard}, ops...)...)
	if r, ok := errors.AsType[*rollback](err); ok && r.Errors[0].OpIndex == 0 {
		return fmt.Errorf("%w: %s", kvlock.ErrLost, r.Errors[0].What)
	}
	if isDeniedRemoval(err, ops) && t.deregister(ctx, ops) == nil {
		return nil
	}
	return err
}

// flagRegistered sets registeredFlag on the lock once settled is closed.
func (t *term) flagRegistered(ctx context.Context, settled <-chan struct{}) {
	select {
	case <-ctx.Done():
		return
	case <-settled:
	}
	backoff := newBackoff(time.Minute)
	for ctx.Err() == nil {
		err := t.write(ctx, op{KV: &kvOp{Verb: "lock", Key: t.lockKey(), Session: t.session, Value: []byte(t.identity), Flags: registeredFlag}})
		if err == nil || ctx.Err() != nil {
			return
		}
		t.log.Warn("failed to flag the lock after the first sync", "error", err)
		_ = backoff.Sleep(ctx)
	}
}

// monitorLock returns once the lock is lost. It outlasts failed reads, such as those during an election among the servers.
func (t *term) monitorLock(ctx context.Context) error {
	return kvlock.Monitor(ctx, time.Second, func(ctx context.Context, index uint64) (bool, uint64, error) {
		holder, next, err := t.readLock(ctx, index)
		return err != nil || holder.Session == t.session, next, nil
	})
}
