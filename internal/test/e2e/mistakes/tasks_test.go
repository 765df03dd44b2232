//go:build e2e && linux

package mistakes

import (
	"crypto/tls"
	"crypto/x509"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"

	"lictor/internal/foundation/problem"
	"lictor/internal/test/kit/proccluster"
)

// taskRows returns the mistakes in certificates, background tasks and listeners.
func taskRows() []row { return slices.Concat(certificateRows(), listenerRows(), loopRows()) }

func certificateRows() []row {
	return []row{{
		name: "server has a client's certificate",
		stage: func(s *site) (*host, func()) {
			h := s.server(1, rpcTLS(s.certificate("ca", "client")))
			return h, func() { h.start(rpcTLS(s.certificate("ca", "server"))) }
		},
		code: problem.CertificateInvalid, cause: `server\.dc1\.consul`, log: `server\.dc1\.consul`, command: "troubleshoot leader",
	}, {
		name: "mesh root expires soon",
		stage: func(s *site) (*host, func()) {
			h := s.server(1, object{"connect": object{"enabled": true, "ca_config": object{"root_cert_ttl": "480h", "intermediate_cert_ttl": "240h"}}})
			return h, func() {
				file := filepath.Join(s.dir, "ca.json")
				proccluster.Must(s.t, os.WriteFile(file, []byte(`{"Provider": "consul", "Config": {"PrivateKeyType": "ec", "PrivateKeyBits": 384}}`), 0o600))
				h.lictor("connect ca set-config -config-file=" + file)
			}
		},
		code: problem.CertificateExpiring, cause: `mesh root is valid until`, log: `mesh root is valid until`, command: "troubleshoot leader",
	}, {
		name: "certificate is replaced without its key",
		stage: func(s *site) (*host, func()) {
			used, next := s.certificate("ca", "server"), s.certificate("ca", "server")
			h := s.server(1, rpcTLS(used))
			replace := func(key string) { proccluster.Must(s.t, os.Rename(next[key].(string), used[key].(string))) }
			replace("cert_file")
			return h, func() { replace("key_file") }
		},
		code: problem.CertificateReloadFailed, cause: `does not match`,
	}}
}

func listenerRows() []row {
	// connect runs a client against a port of a new server with mutual TLS, and waits until the server closes the connection.
	connect := func(port string, client func(net.Conn) net.Conn) func(*site) (*host, func()) {
		return func(s *site) (*host, func()) {
			files := s.certificate("ca", "server")
			files["verify_incoming"] = true
			h := s.host(1, object{"server": true, "bootstrap_expect": 1, "tls": object{"https": files, "grpc": files}})
			h.Ports["https"], h.Ports["grpc_tls"] = 8501, 8503
			conn, err := h.start().dial(s.t.Context(), "tcp", "127.0.0.1:"+port)
			proccluster.Must(s.t, err)
			defer conn.Close()
			conn = client(conn)
			io.WriteString(conn, "GET /v1/status/leader HTTP/1.0\r\n\r\n") // the server refuses it
			io.Copy(io.Discard, conn)
			return h, nil
		}
	}
	plain := func(c net.Conn) net.Conn { return c }
	anonymous := func(c net.Conn) net.Conn { return tls.Client(c, &tls.Config{InsecureSkipVerify: true}) }
	distrustful := func(c net.Conn) net.Conn {
		return tls.Client(c, &tls.Config{ServerName: "localhost", RootCAs: x509.NewCertPool()})
	}
	return []row{
		{name: "plain HTTP to the HTTPS port", quick: true, stage: connect("8501", plain), code: problem.HTTPSRefused, cause: `plaintext`, command: "troubleshoot leader"},
		{name: "HTTPS without a client certificate", stage: connect("8501", anonymous), code: problem.HTTPSRefused, cause: `certificate`},
		{name: "HTTPS client lacks the CA", stage: connect("8501", distrustful), code: problem.HTTPSRefused, cause: `client rejected`},
		{name: "plaintext to the gRPC TLS port", stage: connect("8503", plain), code: problem.GRPCRefused, cause: `plaintext`},
		{name: "TLS to the plain gRPC port", stage: connect("8502", anonymous), code: problem.GRPCRefused, cause: `TLS handshake to ports\.grpc`},
		{name: "gRPC client lacks the CA", stage: connect("8503", distrustful), code: problem.GRPCCertificateRejected, cause: `certificate`, log: `rejected`},
	}
}

func loopRows() []row {
	return []row{{
		name: "secondary has no replication token",
		stage: func(s *site) (*host, func()) {
			primary := object{"primary_datacenter": "dc1"}
			s.server(1, primary, acls(object{"agent": rootToken})).ready()
			h := s.server(2, primary, acls(object{"agent_recovery": rootToken}),
				object{"datacenter": "dc2", "retry_join": []string{}, "retry_join_wan": []string{"10.0.0.1"}, "retry_interval_wan": "2s"})
			return h, func() { h.put("/v1/agent/token/replication", object{"Token": rootToken}) }
		},
		code: problem.ReplicationFailed, cause: `(?i)permission denied`,
	}, {
		name: "watch names an unknown datacenter",
		stage: func(s *site) (*host, func()) {
			return s.server(1, object{"watches": []object{{"type": "nodes", "datacenter": "dc9", "args": []string{"true"}}}}).ready(), nil
		},
		code: problem.WatchFailed, cause: `(?i)no path to datacenter`, log: `(?i)no path to datacenter`,
	}, {
		name: "backup directory is a file",
		stage: func(s *site) (*host, func()) {
			path := filepath.Join(s.dir, "backups")
			h := s.host(1, object{"server": true, "bootstrap_expect": 1, "snapshot_agent": object{"local_storage": object{"path": path}}})
			proccluster.Must(s.t, os.WriteFile(path, nil, 0o600))
			return h.start(), nil
		},
		code: problem.BackupFailed, cause: `not a directory`, log: `backup failed`,
	}, {
		name: "statsite does not listen",
		stage: func(s *site) (*host, func()) {
			return s.server(1, object{"telemetry": object{"statsite_address": "127.0.0.1:8125"}}), nil
		},
		code: problem.MetricsSinkFailed, cause: `connection refused`, log: `metrics to a collector`,
	}}
}
