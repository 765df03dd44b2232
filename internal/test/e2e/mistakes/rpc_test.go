//go:build e2e && linux

package mistakes

import "lictor/internal/foundation/problem"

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
	}}
}
