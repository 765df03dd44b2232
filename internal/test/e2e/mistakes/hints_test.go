//go:build e2e && linux

package mistakes

// hintRows returns the mistakes in services, checks and the mesh.
func hintRows() []row {
	register := func(h *host, service object) {
		service["Name"] = "web"
		h.put("/v1/agent/service/register", service)
	}
	return []row{{
		name: "check on the wrong address", quick: true,
		stage: func(s *site) (*host, func()) {
			h := s.server(1).ready()
			h.serve("10.0.0.1:8080")
			checkAt := func(url string) { register(h, object{"Check": object{"HTTP": url, "Interval": "1s"}}) }
			checkAt("http://127.0.0.1:8080/")
			return h, func() { checkAt("http://10.0.0.1:8080/") }
		},
		command: "troubleshoot service web", prints: `8080: connect: connection refused`, log: `INFO.*service:web.*connection refused`,
	}, {
		name: "resolver does not forward",
		stage: func(s *site) (*host, func()) {
			h := s.server(1).ready()
			register(h, object{})
			return h, func() {
				h.Ports["dns"] = 53
				h.start().ready()
			}
		},
		command: "troubleshoot service web", prints: `This host's resolver`,
	}, {
		name: "API listens on loopback",
		stage: func(s *site) (*host, func()) {
			server := s.server(1).ready()
			return s.client(2), func() { server.start(object{"client_addr": "0.0.0.0"}) }
		},
		command: "troubleshoot ports -host=10.0.0.1", prints: `set client_addr`,
	}, {
		name: "copied tagged address",
		stage: func(s *site) (*host, func()) {
			h := s.server(1).ready()
			register(h, object{"Address": "10.0.0.1", "TaggedAddresses": object{"lan_ipv4": object{"Address": "10.0.0.9"}}})
			return h, func() { register(h, object{"Address": "10.0.0.1"}) }
		},
		command: "troubleshoot service web", prints: `lan_ipv4, which is 10\.0\.0\.9, instead of 10\.0\.0\.1`,
	}}
}
