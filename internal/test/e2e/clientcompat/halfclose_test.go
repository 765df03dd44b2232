//go:build e2e && linux

package clientcompat

import (
	"cmp"
	"testing"

	"lictor/internal/test/kit/proccluster"
)

// A half-close races with the response. With this many small requests, an agent that can lose the race does not pass by chance.
const halfCloseRounds = 50

// halfClosedLists asks twice for the same list, so that one request waits for the other's evaluation.
func halfClosedLists(t *testing.T, server *proccluster.Agent) client {
	storeChecks(t, server, 200)
	return func(a *proccluster.Agent) error {
		return repeat(5, func() error {
			s, err := newSearch(server)
			if err != nil {
				return err
			}
			return burst{path: s.path(), reads: 2, halfClose: true, check: s.check}.run(server, a)
		})
	}
}

func halfClosedReads(_ *testing.T, server *proccluster.Agent) client {
	return func(a *proccluster.Agent) error {
		return repeat(halfCloseRounds, func() error {
			value := newValue(16)
			if err := server.Put("flag", value); err != nil {
				return err
			}
			body, err := exchange(a, request{method: "GET", path: "/v1/kv/flag", halfClose: true})
			return cmp.Or(err, hasValues(body, value))
		})
	}
}

func halfClosedWrites(_ *testing.T, server *proccluster.Agent) client {
	return func(a *proccluster.Agent) error {
		return repeat(halfCloseRounds, func() error {
			value := newValue(16)
			_, err := exchange(a, request{method: "PUT", path: "/v1/kv/flag", body: value, halfClose: true})
			return cmp.Or(err, keyHas(server.API, "flag", value))
		})
	}
}
