//go:build e2e && linux

package mistakes

// basicRows returns the mistakes of a first cluster and a first service.
func basicRows() []row {
	return []row{{
		name: "too few servers", quick: true,
		stage: func(s *site) (*host, func()) {
			h := s.server(1, threeServers())
			s.server(2, threeServers())
			return h, func() { s.server(3, threeServers()).ready() }
		},
		command: "troubleshoot leader", prints: `bootstrap_expect is 3, but only 2 joined`, never: `raft recover`,
	}, {
		name: "lost quorum",
		stage: func(s *site) (*host, func()) {
			servers := []*host{s.server(1, threeServers()), s.server(2, threeServers()), s.server(3, threeServers())}
			for _, h := range servers {
				h.ready()
			}
			servers[1].Kill()
			servers[2].Kill()
			return servers[0], func() {
				servers[1].start()
				servers[2].start()
			}
		},
		command: "troubleshoot leader", prints: `(?s)no leader: .*unreachable.*raft recover`,
	}, {
		name: "closed gossip port",
		stage: func(s *site) (*host, func()) {
			server := s.server(1)
			openTCP, openUDP := server.drop("-p tcp --dport 8301"), server.drop("-p udp --dport 8301")
			return s.client(2), func() {
				openUDP()
				openTCP()
			}
		},
		command: "troubleshoot leader", prints: `(?i)port.* 8301.* open`, log: `WARN.*10\.0\.0\.1:8301.*timeout`, never: `raft recover`,
	}, {
		name: "no token for registrations",
		stage: func(s *site) (*host, func()) {
			h := s.server(1, acls(object{"agent": rootToken}), object{"services": []object{{"name": "web", "port": 8080}}}).ready()
			return h, func() { h.put("/v1/agent/token/config_file_service_registration", object{"Token": rootToken}) }
		},
		command: "troubleshoot service web", prints: `Permission denied.*service:write`, log: `WARN.*Permission denied`,
	}, {
		name: "no token for DNS",
		stage: func(s *site) (*host, func()) {
			h := s.server(1, acls(object{"agent": rootToken})).ready()
			h.put("/v1/agent/service/register", object{"Name": "web", "Port": 8080})
			return h, func() { h.put("/v1/agent/token/dns", object{"Token": rootToken}) }
		},
		command: "troubleshoot service web", prints: `set-agent-token dns`,
	}, {
		name: "check on the wrong address",
		stage: func(s *site) (*host, func()) {
			h := s.server(1).ready()
			h.serve("10.0.0.1:8080")
			register := func(url string) {
				h.put("/v1/agent/service/register", object{"Name": "web", "Port": 8080, "Check": object{"HTTP": url, "Interval": "1s"}})
			}
			register("http://127.0.0.1:8080")
			return h, func() { register("http://10.0.0.1:8080") }
		},
		command: "troubleshoot service web", prints: `127\.0\.0\.1:8080.*connection refused`,
	}}
}

func threeServers() object { return object{"bootstrap_expect": 3} }
