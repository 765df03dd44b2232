//go:build e2e && linux

package mistakes

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"lictor/internal/foundation/problem"
	"lictor/internal/test/kit/proccluster"
)

// rpcRows returns the mistakes in RPC, Raft and anti-entropy.
func rpcRows() []row {
	return []row{{
		name: "blocked RPC port", quick: true,
		stage: func(s *site) (*host, func()) {
			undo := s.server(1).ready().drop("-p tcp --dport 8300")
			return s.client(2), undo
		},
		code: problem.RPCFailed, cause: `firewall may block`, log: `WARN.*10\.0\.0\.1:8300`,
		command: "troubleshoot leader", never: `FOUND +no leader`,
	}, {
		name: "RPC port closes under a client",
		stage: func(s *site) (*host, func()) {
			server, client := s.server(1).ready(), s.client(2).ready()
			return client, server.drop("-p tcp --dport 8300")
		},
		code: problem.RPCFailed, cause: `firewall may block`, command: "troubleshoot leader", never: `FOUND +no leader`,
	}, {
		name: "RPC TLS only on the server",
		stage: func(s *site) (*host, func()) {
			s.server(1, rpcTLS(s.certificate("ca", "server"))).ready()
			h := s.client(2)
			return h, func() { h.start(rpcTLS(s.certificate("ca", "client"))).ready() }
		},
		code: problem.RPCFailed, cause: `TLS may be enabled on only one side`, command: "troubleshoot leader", never: `FOUND +no leader`,
	}, {
		name: "RPC certificate of another CA",
		stage: func(s *site) (*host, func()) {
			s.server(1, rpcTLS(s.certificate("ca", "server"))).ready()
			return s.client(2, rpcTLS(s.certificate("other", "client"))), nil
		},
		code: problem.RPCFailed, cause: `unknown authority`, command: "troubleshoot service web", never: `Check for a leader`,
	}, {
		name: "missing agent token",
		stage: func(s *site) (*host, func()) {
			s.server(1, acls(object{"agent": rootToken})).ready()
			h := s.client(2, acls(nil))
			return h, func() { h.put("/v1/agent/token/agent", object{"Token": rootToken}) }
		},
		code: problem.CoordinatesDenied, cause: `lacks permission 'node:write'`, command: "troubleshoot leader",
	}, {
		name: "client joins no server",
		stage: func(s *site) (*host, func()) {
			s.server(1).ready()
			h := s.client(2, object{"retry_join": []string{}})
			return h, func() { h.put("/v1/agent/join/10.0.0.1", nil) }
		},
		code: problem.NoServers, cause: `No known Consul servers`,
	}, {
		name: "blocked RPC port in another datacenter",
		stage: func(s *site) (*host, func()) {
			undo := s.server(1).ready().drop("-p tcp --dport 8300")
			return s.server(2, object{"datacenter": "dc2", "retry_join": []string{}, "retry_join_wan": []string{"10.0.0.1"}}), undo
		},
		code: problem.RemoteRPCFailed, cause: `firewall may block`,
	}, {
		name: "leader accepts no new connections",
		stage: func(s *site) (*host, func()) {
			two := object{"bootstrap_expect": 2}
			leader, follower := s.server(1, two), s.server(2, two).ready()
			if !leader.ready().IsLeader() {
				leader, follower = follower, leader
			}
			return follower, leader.drop("-p tcp --syn --dport 8300")
		},
		code: problem.ServerProbeFailed, cause: `firewall may block`,
	}, {
		name: "leader cannot write the gossip keyring", stage: stageUnwritableKeyring,
		code: problem.LeaderSetupFailed, cause: `failed to persist the gossip keyring: .*not a directory`, log: `ERROR.*failed to persist the gossip keyring`,
	}}
}

// stageUnwritableKeyring replaces the keyring's directory with a file on two servers before their first election.
func stageUnwritableKeyring(s *site) (leader *host, repair func()) {
	settings := object{"bootstrap_expect": 2, "encrypt": strings.Repeat("A", 43) + "="}
	first := s.server(1, settings)
	connect := first.drop("")
	hosts := []*host{first, s.server(2, settings)}
	dir := func(h *host) string { return filepath.Join(h.Settings["data_dir"].(string), "serf") }
	for _, h := range hosts {
		proccluster.Must(s.t, errors.Join(os.Rename(dir(h), dir(h)+".moved"), os.WriteFile(dir(h), nil, 0o600)))
	}
	connect()
	s.eventually("a leader has a persistent problem", func() error { // only then does the log have its end
		for _, leader = range hosts {
			problems, _ := leader.problems() // an error lists none
			if slices.ContainsFunc(problems, func(p problem.Problem) bool { return p.Code == problem.LeaderSetupFailed && p.Persistent }) {
				return nil
			}
		}
		return errors.New("neither server lists it")
	})
	return leader, func() {
		for _, h := range hosts {
			proccluster.Must(s.t, errors.Join(os.Remove(dir(h)), os.Rename(dir(h)+".moved", dir(h))))
		}
	}
}
