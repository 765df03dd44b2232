package consulrpc

import (
	"bufio"
	"errors"
	"io"
	"net"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"lictor/internal/consulwire"
)

func TestTransportReplaysRecordedRead(t *testing.T) {
	s := Start(t, ACLs)
	s.HTTP("PUT", "/v1/kv/app/a?flags=42", "alpha")
	recorded := Load(t, "transport")[0]
	args := recorded.Args().(Map)
	args["Token"] = ManagementToken
	recorded.RequestRaw = Request(recorded.Method, args)
	s.Replay(recorded)
}

func assertTransportError(t *testing.T, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		t.Errorf("got error %v, want %q", err, text)
	}
}

// probeTransport makes an RPC in a new session.
func probeTransport(t *testing.T, conn net.Conn) error {
	defer conn.Close()
	return NewClient(t, conn).CallInto("KVS.Get", Map{"Key": "a"}, new(any))
}

func awaitTransportLog(t *testing.T, s *Server, text string) {
	t.Helper()
	Eventually(t, "the log says "+text, func() bool { return strings.Contains(s.Log(), text) })
}

func TestTransportCanBeDisabled(t *testing.T) {
	s := Start(t, `rpc { enable_consul_protocol = false }`)
	if probeTransport(t, Dial(t, s.Addr, 4)) == nil {
		t.Error("the RPC was served")
	}
	awaitTransportLog(t, s, "rpc.enable_consul_protocol is false")
}

func TestTransportRefusesConsulRaft(t *testing.T) {
	for _, opening := range []string{"\x00\x89\xa4Addr", "\x01\x88\xa4Addr"} { // AppendEntries, RequestVote
		s := Start(t)
		conn := Dial(t, s.Addr, 1)
		conn.Write([]byte(opening))
		if reply, _ := io.ReadAll(conn); len(reply) > 0 {
			t.Errorf("got reply %q", reply)
		}
		awaitTransportLog(t, s, "cannot share a Raft cluster")
	}
}

func TestTransportConnectionLimit(t *testing.T) {
	s := Start(t, `limits { rpc_max_conns_per_client = 1 }`)
	s.MustCall("KVS.Get", Map{"Key": "a"})
	if probeTransport(t, Dial(t, s.Addr, 4)) == nil {
		t.Error("a second connection was served")
	}
	s.Session.Close()
	Eventually(t, "a new connection is served", func() bool { return probeTransport(t, Dial(t, s.Addr, 4)) == nil })
}

func TestTransportHandshakeTimeout(t *testing.T) {
	s := Start(t, `limits { rpc_handshake_timeout = "50ms" }`)
	for _, opening := range []string{"\x04", "\x03\x16", "\x05\x84"} {
		conn := Dial(t, s.Addr, opening[0])
		conn.Write([]byte(opening[1:]))
		conn.SetDeadline(time.Now().Add(timeout))
		if _, err := io.ReadAll(conn); errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("%q: the connection stayed open", opening)
		}
	}
}

func TestTransportRateLimitAndMetrics(t *testing.T) {
	s := Start(t, `limits { request_limits { mode = "enforcing" write_rate = 0.001 } }
		telemetry { prometheus_retention_time = "1h" prefix_filter = ["+consul.rpc.server.call"] }`)
	var err error
	for i := 0; i < 100 && err == nil; i++ {
		_, err = s.Call("KVS.Apply", Map{"Op": "set", "DirEnt": Map{"Key": "a"}})
	}
	assertTransportError(t, err, "rate limit exceeded, try again later or against a different server")
	s.MustCall("KVS.Get", Map{"Key": "a"})
	assertTransportError(t, s.CallInto("No.Such", nil, nil), "can't find method")
	metrics := s.HTTP("GET", "/v1/agent/metrics?format=prometheus", "")
	for text, want := range map[string]bool{`method="KVS.Get"`: true, `op="KVS.Apply"`: true, "consul_rpc_request_error 2": true, "No.Such": false} {
		if strings.Contains(metrics, text) != want {
			t.Errorf("metrics contain %s: want %t", text, want)
		}
	}
}

// transferSnapshot sends a snapshot request and an archive, and returns the reply and its archive.
func transferSnapshot(t *testing.T, s *Server, request, archive []byte) (reply Map, saved []byte) {
	t.Helper()
	conn := Dial(t, s.Addr, 5)
	return transferSnapshotOn(t, conn, conn, request, archive)
}

// transferSnapshotOn ends the request by half-closing tcp, the connection under conn.
func transferSnapshotOn(t *testing.T, conn, tcp net.Conn, request, archive []byte) (reply Map, saved []byte) {
	t.Helper()
	_, err := conn.Write(slices.Concat(request, archive))
	must(t, err)
	must(t, tcp.(*net.TCPConn).CloseWrite())
	r := bufio.NewReader(conn)
	raw, err := consulwire.ReadValue(r, 1<<20)
	must(t, err)
	must(t, consulwire.Decode(raw, &reply))
	saved, err = io.ReadAll(r)
	must(t, err)
	return reply, saved
}

func TestTransportSnapshots(t *testing.T) {
	s := Start(t, ACLs)
	s.HTTP("PUT", "/v1/acl/token", `{"AccessorID": "6593e62b-2d12-17f4-7fc4-1c45edcea195", "SecretID": "bbbbbbbb-2222-2222-2222-222222222222"}`)
	replay := func(r Recording, archive []byte) []byte {
		t.Helper()
		got, saved := transferSnapshot(t, s, r.RequestRaw, archive)
		if diff := Diff(got, Unpack(string(r.ReplyRaw))[0]); diff != "" {
			t.Error(diff)
		}
		return saved
	}
	recorded := Load(t, "snapshot")
	denied, unknownToken, save, damaged, restore := recorded[0], recorded[1], recorded[2], recorded[3], recorded[4]
	if len(replay(denied, nil))+len(replay(unknownToken, nil)) > 0 {
		t.Error("a denied request got an archive")
	}
	s.HTTP("PUT", "/v1/kv/a", "saved")
	archive := replay(save, nil)
	s.HTTP("PUT", "/v1/kv/a", "changed")
	replay(damaged, make([]byte, 16<<20)) // larger than the socket buffers
	for op, want := range map[int]string{1: "Permission denied", 2: "unknown snapshot operation 2"} {
		request, err := consulwire.Encode(Map{"Op": op})
		must(t, err)
		if reply, _ := transferSnapshot(t, s, request, archive); !strings.Contains(reply["Error"].(string), want) {
			t.Errorf("anonymous operation %d: %v", op, reply)
		}
	}
	replay(restore, archive)
	if got := s.HTTP("GET", "/v1/kv/a?raw", ""); got != "saved" {
		t.Errorf("after the restore: %q", got)
	}
}
