package simulation

import (
	"net/http"
	"time"
)

// operatorRequests are what an operator needs in an incident.
var operatorRequests = []struct{ method, path string }{
	{"GET", "/v1/operator/raft/configuration"},
	{"GET", "/v1/operator/autopilot/state"},
	{"GET", "/v1/operator/quota"},
	{"GET", "/v1/agent/members"},
	{"GET", "/v1/acl/tokens"},
	{"DELETE", "/v1/operator/quota/absent"},
	{"DELETE", "/v1/kv/absent/?recurse"},
}

// diagnose sends all operatorRequests through one agent. None may be refused, and each must succeed within the bound.
func (c *client) diagnose() {
	for c.pause(5*time.Second, 20*time.Second) {
		n := c.anyLocalAgent()
		for _, q := range operatorRequests {
			c.insist(expectation{guarantee: operatorWorks, subject: q.path, bound: propagationBound}, n, func() error {
				r := n.request(q.method, withToken(q.path, operatorToken), "")
				c.require(operatorWorks, r.status != http.StatusTooManyRequests, "%s %s at %s: %v", q.method, q.path, n.Name, r.err())
				return r.err()
			})
		}
	}
}

// verifyAndSave compares the replicas and saves snapshots while everything else goes on.
func (c *client) verifyAndSave() {
	for c.pause(5*time.Second, 30*time.Second) {
		n := c.anyLocalAgent()
		if c.oneIn(3) {
			c.insist(expectation{guarantee: operatorWorks, subject: "saving a snapshot", bound: propagationBound}, n, func() error {
				return n.request("GET", "/v1/snapshot", "").err()
			})
			continue
		}
		var report struct{ Status string }
		if r := n.request("POST", "/v1/operator/verify", ""); r.decode(&report) && report.Status == "different" {
			c.Errorf("violated: replicas are equal: %s", r.body)
		}
	}
}
