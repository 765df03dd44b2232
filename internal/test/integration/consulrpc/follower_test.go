package consulrpc

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/types/known/emptypb"

	"lictor/internal/consulwire"
)

// assertSnapshotRoundTrip saves a snapshot, changes a key and restores the snapshot.
func assertSnapshotRoundTrip(t *testing.T, s *Server, transfer func(request, archive []byte) (Map, []byte)) {
	t.Helper()
	var archive []byte
	for op, value := range []string{"saved", "changed"} {
		s.HTTP("PUT", "/v1/kv/a", value)
		request, err := consulwire.Encode(Map{"Datacenter": "dc1", "Token": ManagementToken, "Op": op})
		must(t, err)
		var reply Map
		if reply, archive = transfer(request, archive); reply["Error"] != "" {
			t.Fatalf("snapshot operation %d: %v", op, reply)
		}
	}
	if got := s.HTTP("GET", "/v1/kv/a?raw", ""); got != "saved" {
		t.Errorf("after the restore: %q", got)
	}
}

// launchUnjoined runs a server that has no Raft cluster yet.
func launchUnjoined(t *testing.T, hcl ...string) *Server {
	return launchWith(t, false, append(hcl, fmt.Sprintf(`server = true node_name = "s2" read_replica = true data_dir = %q
		performance { raft_multiplier = 1 }`, t.TempDir()))...)
}

func TestServerWithoutStateNeverAnswersEmpty(t *testing.T) {
	for _, acls := range []string{"", ACLs} {
		s := launchUnjoined(t, acls, `performance { rpc_hold_timeout = "10ms" }`)
		args := Map{"AllowStale": true, "ServiceName": "web", "Key": "a", "Node": "c1", "SessionID": grpcAccessor, "QueryIDOrName": "q"}
		for _, method := range []string{"Health.ServiceNodes", "KVS.List", "Catalog.NodeServiceList", "Session.Renew", "PreparedQuery.Execute"} {
			if reply, err := s.Call(method, args); !strings.Contains(fmt.Sprint(err), "No cluster leader") {
				t.Errorf("%s: %v, %v", method, reply, err)
			}
		}
		if status, body := s.TryHTTP("", "GET", "/v1/health/service/web?stale", ""); !strings.Contains(body, "No cluster leader") {
			t.Errorf("stale HTTP read: %d %s", status, body)
		}
		c := dialGRPC(t, s)
		c.wantStatus(c.subscribe("", "dc1").RecvMsg(new(emptypb.Empty)), codes.Unavailable, "No cluster leader")
	}
}

func TestFollowerForwards(t *testing.T) {
	leader := launchWith(t, false, ACLs, fmt.Sprintf(`server = true bootstrap = true performance { raft_multiplier = 1 } data_dir = %q`, t.TempDir()))
	var members []struct{ Port int }
	Eventually(t, "the management token exists", func() bool {
		_, body := leader.TryHTTP(ManagementToken, "GET", "/v1/agent/members", "")
		return json.Unmarshal([]byte(body), &members) == nil && len(members) > 0
	})
	s := launchUnjoined(t, ACLs, fmt.Sprintf(`retry_join = ["127.0.0.1:%d"]`, members[0].Port))
	Eventually(t, "the follower has caught up", func() bool { return s.CallInto("KVS.List", Map{"Token": ManagementToken}, new(any)) == nil })
	call := func(method string, args Map) any {
		t.Helper()
		args["Datacenter"], args["Token"] = "dc1", ManagementToken
		return s.MustCall(method, args)
	}

	c := dialGRPC(t, s)
	stream := c.subscribe(ManagementToken, "dc1")
	index := c.expect(stream, "end of snapshot", 0)
	call("Catalog.Register", Map{"Node": "ext", "Address": "127.0.0.1", "Service": Map{"Service": "web"}})
	c.expect(stream, "register", index)

	id := call("Session.Apply", Map{"Op": "create", "Session": Map{"Node": "ext"}})
	lock := Map{"Op": "lock", "DirEnt": Map{"Key": "lock", "Session": id}}
	assertTransportError(t, s.CallInto("KVS.Apply", lock, new(any)), "Permission denied")
	if call("KVS.Apply", lock) != true || !strings.Contains(leader.HTTP("GET", "/v1/kv/lock", ""), id.(string)) {
		t.Error("the lock did not reach the leader")
	}
	for session, exists := range map[any]bool{id: true, grpcUnknown: false} {
		if got := call("Session.Renew", Map{"SessionID": session}).(Map)["Sessions"]; (got != nil) != exists {
			t.Errorf("renewal of %s: %v", session, got)
		}
	}
	assertTransportError(t, s.CallInto("Session.Renew", Map{"Datacenter": "none", "SessionID": id}, new(any)), "No path to datacenter")
	assertTransportError(t, s.CallInto("ACL.TokenRead", Map{"TokenIDType": "secret", "TokenID": grpcUnknown}, new(any)), "ACL not found")
	secret := call("ACL.TokenSet", Map{"Create": true}).(Map)["SecretID"]
	s.MustCall("ACL.TokenRead", Map{"TokenIDType": "secret", "TokenID": secret, "AllowStale": true})

	assertSnapshotRoundTrip(t, leader, func(request, archive []byte) (Map, []byte) { return transferSnapshot(t, s, request, archive) })
}

// A Consul datacenter can fail over to one that has lost its leader, if its caller accepts a stale read.
func TestFailoverSearchWithoutLeader(t *testing.T) {
	leader := launchWith(t, false, fmt.Sprintf(`server = true bootstrap = true performance { raft_multiplier = 1 } data_dir = %q`, t.TempDir()))
	var members []struct{ Port int }
	must(t, json.Unmarshal([]byte(leader.HTTP("GET", "/v1/agent/members", "")), &members))
	s := launchUnjoined(t, fmt.Sprintf(`retry_join = ["127.0.0.1:%d"] performance { rpc_hold_timeout = "10ms" }`, members[0].Port))
	search := func(stale bool) error {
		reply, err := s.Call("PreparedQuery.ExecuteRemote", Map{"AllowStale": stale, "Query": Map{"Service": Map{"Service": "consul"}}})
		if err == nil && !strings.Contains(fmt.Sprint(reply), "ServiceID") {
			return fmt.Errorf("no instances in %v", reply)
		}
		return err
	}
	Eventually(t, "the follower has caught up", func() bool { return search(false) == nil })
	must(t, leader.Agent.Stop())
	Eventually(t, "a default read fails", func() bool { return search(false) != nil })
	must(t, search(true))
}
