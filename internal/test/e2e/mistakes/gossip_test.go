//go:build e2e && linux

package mistakes

import (
	"os"
	"path/filepath"
	"strings"

	"lictor/internal/foundation/problem"
)

// gossipRows returns the mistakes in joins, gossip and federation.
func gossipRows() []row {
	key, otherKey := object{"encrypt": strings.Repeat("A", 43) + "="}, object{"encrypt": strings.Repeat("B", 42) + "A="}
	joins := func(address string) object { return object{"retry_join": []string{address}} }
	joinFails := func(name string, server, client object, cause string) row {
		return row{name: name, code: problem.JoinFailed, cause: cause, command: "troubleshoot leader", log: "cannot join the cluster",
			stage: func(s *site) (*host, func()) {
				s.server(1, server).ready()
				return s.client(2, client), nil
			}}
	}
	const leader = "troubleshoot leader"
	return []row{
		joinFails("join with another gossip key", key, otherKey, "no installed keys could decrypt"),
		joinFails("join without the gossip key", key, nil, "encryption is not configured"),
		joinFails("join of another datacenter", nil, object{"datacenter": "dc2"}, `part of datacenter "dc1"`),
		joinFails("join with a name that is taken", nil, object{"node_name": "h1"}, "already used by a live member"),
		joinFails("join of the RPC port", nil, joins("10.0.0.1:8300"), "default port of server RPC"),
		joinFails("join of an unknown host", nil, joins("consul.invalid"), "resolve consul.invalid"),
		{
			name: "join before the server runs", quick: true,
			stage: func(s *site) (*host, func()) {
				server := s.host(1, object{"server": true, "bootstrap_expect": 1})
				return s.client(2), func() { server.start() }
			},
			code: problem.JoinFailed, cause: "connection refused", command: leader, log: "cannot join the cluster",
		}, {
			name: "rejoin without retry_join",
			stage: func(s *site) (*host, func()) {
				server, client := s.server(1, key).ready(), s.client(2, key).ready()
				s.eventually("the client has saved the members to rejoin", func() error {
					saved, _ := os.ReadFile(filepath.Join(client.Settings["data_dir"].(string), "serf", "local.members"))
					return matches("alive: h1 ", string(saved))
				})
				// In both directions, or the server's gossip would tell the client of it, and end the rejoin.
				undoIn, undoOut := server.drop("-s 10.0.0.2"), client.drop("-s 10.0.0.1")
				return client.start(object{"retry_join": []string{}}), func() { undoIn(); undoOut() }
			},
			code: problem.JoinFailed, cause: "failed to join 10.0.0.1:8301",
		}, {
			name: "-dev joins another host without -bind",
			stage: func(s *site) (*host, func()) {
				other := s.dev(1).start().ready()
				h := s.dev(2)
				delete(h.Settings, "bind_addr")
				if !h.start().ready().IsLeader() {
					s.t.Error("the server on loopback does not lead")
				}
				var members []any
				if err := other.Call("GET", "/v1/agent/members", nil, &members); err != nil || len(members) != 1 {
					s.t.Errorf("the other host lists %v: %v", members, err)
				}
				return h, func() { h.start(object{"bind_addr": h.address}).ready() }
			},
			code: problem.JoinIncomplete, cause: "-bind=ADDRESS", command: leader, log: "-bind=ADDRESS", never: "start all of them",
		}, {
			name: "two of three servers are down",
			stage: func(s *site) (*host, func()) {
				servers := s.threeServers(nil)
				servers[1].Kill()
				servers[2].Kill()
				s.eventually("the survivor has failed to join the others", func() error {
					return row{code: problem.JoinIncomplete, cause: "connection refused"}.listed(servers[0])
				})
				return servers[0], func() { servers[1].start(); servers[2].start() }
			},
			code: problem.NoLeader, cause: "is unreachable", command: leader, log: "has no leader", never: `cannot join the cluster \(`,
		}, {
			name: "a server restarts with another gossip key",
			stage: func(s *site) (*host, func()) {
				h := s.threeServers(object{"encrypt": key["encrypt"], "disable_keyring_file": true})[0]
				return h.start(otherKey), func() { h.start(key) }
			},
			cause: "no installed keys could decrypt", command: leader, log: "cannot join the cluster.*no installed keys could decrypt",
		}, {
			name: "WAN join with another gossip key",
			stage: func(s *site) (*host, func()) {
				s.server(1, key).ready()
				return s.server(2, otherKey, object{"datacenter": "dc2", "retry_join": []string{}, "retry_join_wan": []string{"10.0.0.1"}}), nil
			},
			code: problem.WANJoinFailed, cause: "no installed keys could decrypt", command: leader,
		}, {
			name: "two servers bootstrap alone",
			stage: func(s *site) (*host, func()) {
				s.server(1).ready()
				return s.server(2, object{"retry_join": []string{"10.0.0.1", "10.0.0.2"}}), nil
			},
			code: problem.GossipRefused, cause: "part of cluster", command: leader,
		}, {
			name: "bootstrap_expect differs",
			stage: func(s *site) (*host, func()) {
				h, other := s.server(1, object{"bootstrap_expect": 2}), s.server(2, object{"bootstrap_expect": 3})
				return h, func() { other.start(object{"bootstrap_expect": 2}) }
			},
			code: problem.BootstrapFailed, cause: "has bootstrap_expect = 3", command: leader, never: "raft recover",
		}, {
			name:  "no server has bootstrap_expect",
			stage: func(s *site) (*host, func()) { return s.server(1, object{"bootstrap_expect": 0}), nil },
			code:  problem.BootstrapWaiting, cause: "bootstrap_expect is not set", command: leader, log: "waiting for a cluster",
		}, {
			name: "gossip is blocked for UDP",
			stage: func(s *site) (*host, func()) {
				server, client := s.server(1).ready(), s.client(2).ready()
				server.drop("-p udp --dport 8301")
				return client, nil
			},
			code: problem.GossipUDPFailed, cause: "UDP probes failed", command: leader, log: "UDP probes failed",
		}, {
			name: "auto_encrypt is not allowed",
			stage: func(s *site) (*host, func()) {
				files := s.certificate("ca", "server")
				s.server(1, rpcTLS(files)).ready()
				trust := object{"defaults": object{"ca_file": files["ca_file"], "verify_outgoing": true}}
				return s.client(2, object{"auto_encrypt": object{"tls": true}, "tls": trust}), nil
			},
			code: problem.CredentialRequestFailed, cause: "10.0.0.1:8300", command: leader, prints: "allow_tls", log: "cannot get a certificate",
		},
	}
}

// dev creates a host with a -dev server, and does not start it.
func (s *site) dev(n int) *host {
	h := s.host(n)
	h.Flags = []string{"-dev"}
	delete(h.Settings, "data_dir")
	return h
}

// threeServers starts a cluster whose servers all have the same retry_join.
func (s *site) threeServers(settings object) (servers []*host) {
	for n := 1; n <= 3; n++ {
		servers = append(servers, s.server(n, settings, object{"bootstrap_expect": 3, "retry_join": []string{"10.0.0.1", "10.0.0.2", "10.0.0.3"}}))
	}
	for _, h := range servers {
		h.ready()
	}
	return servers
}
