package simulation

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"time"

	"lictor/internal/foundation/retry"
)

// sessionTTL is the default of the lock in Consul's Go client.
const sessionTTL = 15 * time.Second

// A lockHolder is an application that holds one lock, with a session that has a TTL and depends on the application's check.
type lockHolder struct {
	*client
	owner   *node     // nil behind the load balancer
	behind  *balancer // nil otherwise
	send    func(method, path, body string) response
	name    string // of its service, check and key
	token   string
	session string
}

// holdLocks takes one lock after the other through a random agent.
func (c *client) holdLocks() {
	for c.pause(0, 3*time.Second) {
		owner := pick(c.rng, c.owners())
		(&lockHolder{client: c, owner: owner, send: owner.request}).run()
	}
}

func (c *client) holdLocksBehindBalancer() {
	for c.pause(0, 3*time.Second) {
		(&lockHolder{client: c, behind: &c.balancer, send: c.balancer.request}).run()
	}
}

func (h *lockHolder) run() {
	h.name, h.token = "holder-"+h.unique(), pick(h.rng, []string{managementToken, tenantToken})
	defer h.put("/v1/agent/service/deregister/"+h.name, "")
	created, ok := h.createSession()
	if !ok {
		return
	}
	renewing, stopRenewing := context.WithCancel(h.workload)
	defer stopRenewing()
	h.clients.Go(func() { h.renew(renewing) })
	if r := h.put("/v1/kv/locks/"+h.name+"?acquire="+h.session, ""); r.body != "true" && r.body != "true\n" {
		return
	}
	h.history.remark("%s has its lock, with session %s", h.name, h.session)
	held := h.expect(holderKeepsLock, h.session, created)
	held.irreversible = true
	if !h.watchLock(held, between(h.rng, 5*time.Second, 90*time.Second)) {
		return
	}

	lost := h.expect(holderLosesLock, "", time.Time{})
	lost.bound, lost.irreversible = propagationBound, true
	path := pick(h.rng, []string{"", "/v1/agent/check/fail/" + h.name, "/v1/agent/check/deregister/" + h.name})
	if path == "" {
		stopRenewing()
		lost.timer, lost.owner = 2*sessionTTL, nil
	} else if !h.put(path, "").ok() {
		return
	}
	h.history.remark("%s fails: %q", h.name, path)
	lost.since = time.Now()
	if !h.watchLock(lost, 2*time.Minute) {
		h.require(holderLosesLock, true, "")
	}
}

func (h *lockHolder) put(path, body string) response {
	return h.send("PUT", withToken(path, h.token), body)
}

func (h *lockHolder) expect(g guarantee, session string, since time.Time) *expectation {
	return &expectation{guarantee: g, subject: "the session on locks/" + h.name, want: session, since: since, owner: h.owner, balancer: h.behind}
}

// createSession registers the holder's check and creates the session. It returns when it sent the successful request.
func (h *lockHolder) createSession() (sent time.Time, ok bool) {
	e := expectation{guarantee: requestsSucceed, subject: "a session on the check " + h.name, bound: propagationBound, owner: h.owner,
		balancer: h.behind}
	if h.token == tenantToken && (h.has(rateQuotas) || h.has(defaultQuota)) {
		e.bound = time.Hour
	}
	ok = h.insist(e, nil, func() error {
		err := h.put("/v1/agent/service/register", fmt.Sprintf(
			`{"ID": %q, "Name": "holder", "Address": "192.0.2.3", "Check": {"CheckID": %[1]q, "TTL": "24h", "Status": "passing"}}`, h.name)).err()
		if err = cmp.Or(err, h.put("/v1/agent/check/pass/"+h.name, "").err()); err != nil { // a restart of the agent makes it critical
			return err
		}
		var session struct{ ID string }
		sent = time.Now()
		r := h.put("/v1/session/create", fmt.Sprintf(`{"TTL": %q, "Behavior": "delete", "ServiceChecks": [{"ID": %q}]}`, sessionTTL, h.name))
		if r.decode(&session) {
			h.session = session.ID
		}
		return r.err()
	})
	return sent, ok
}

// renew has the timing of Consul's Go client: twice per TTL, and every second after a failure.
func (h *lockHolder) renew(ctx context.Context) {
	for wait := sessionTTL / 2; retry.Sleep(ctx, wait) == nil; {
		wait = sessionTTL / 2
		r := h.put("/v1/session/renew/"+h.session, "")
		if r.status == http.StatusNotFound {
			return
		}
		if !r.ok() {
			h.history.remark("%s fails to renew: %v", h.name, r.err())
			wait = time.Second
		}
	}
}

// watchLock reads the lock at random agents for a while. It returns false as soon as the lock is free.
func (h *lockHolder) watchLock(e *expectation, d time.Duration) (stillHeld bool) {
	for end := time.Now().Add(d); time.Now().Before(end) && h.pause(time.Second, 4*time.Second); {
		n, sent, path := h.anyLocalAgent(), time.Now(), "/v1/kv/locks/"+h.name
		rows := make([]kvRow, 1)
		if r := n.request("GET", path, ""); !r.decode(&rows) && r.status != http.StatusNotFound {
			continue
		}
		h.observe(e, n, sent, path, rows[0].Session)
		if rows[0].Session == "" {
			return false
		}
	}
	return true
}
