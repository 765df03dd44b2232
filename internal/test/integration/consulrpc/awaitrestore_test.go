package consulrpc

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/types/known/emptypb"
)

func TestAwaitRestoreAnswersNoLeader(t *testing.T) {
	s := launch(t, ACLs, `await_restore = true performance { rpc_hold_timeout = "10ms" }`)
	Eventually(t, "the management token exists", func() bool {
		status, _ := s.TryHTTP(ManagementToken, "GET", "/v1/operator/raft/configuration", "")
		return status == 200
	})
	c := dialGRPC(t, s)
	for _, token := range []string{"", ManagementToken, grpcUnknown} {
		c.wantStatus(c.subscribe(token, "dc1").RecvMsg(new(emptypb.Empty)), codes.Unavailable, "No cluster leader")
		args := Map{"Datacenter": "dc1", "Token": token, "AllowStale": true, "TokenID": cmp.Or(token, "anonymous"), "TokenIDType": "secret",
			"PolicyIDs": []string{grpcAccessor}, "RoleIDs": []string{grpcAccessor}, "Key": "k", "Node": "c1", "ServiceName": "web", "SessionID": grpcAccessor}
		for _, method := range []string{"ACL.TokenRead", "ACL.PolicyResolve", "ACL.RoleResolve", "ACL.BootstrapTokens", "KVS.Get", "Session.Renew",
			"Catalog.NodeServiceList", "Catalog.Deregister", "Health.ServiceNodes", "ConnectCA.Roots"} {
			if reply, err := s.Call(method, args); err == nil || !strings.Contains(err.Error(), "No cluster leader") {
				t.Errorf("%s with token %q: %v, %v", method, token, reply, err)
			}
		}
	}
}

// Without ACLs, no token check could hide a method that bypasses the gate.
func TestAwaitRestoreRefusesEveryRecordedMethod(t *testing.T) {
	s := launch(t, "await_restore = true", neverBlock)
	Eventually(t, "the server leads", func() bool {
		status, _ := s.TryHTTP("", "GET", "/v1/operator/raft/configuration", "")
		return status == 200
	})
	exempt := []string{"Status.Ping", "Status.Leader", "Status.Peers", "Operator.RaftGetConfiguration"}
	for _, r := range Load(t, "methods") {
		if reply, err := s.Call(r.Method, r.Args()); err == nil && !slices.Contains(exempt, r.Method) {
			t.Errorf("%s answered %v", r.Method, reply)
		}
	}
}

func TestAwaitRestoreIsIgnoredInUsedCluster(t *testing.T) {
	for _, write := range []string{"/v1/kv/a", "/v1/catalog/register"} {
		t.Run(write, func(t *testing.T) {
			t.Parallel()
			config := fmt.Sprintf(`server = true bootstrap = true performance { raft_multiplier = 1 } data_dir = %q`, t.TempDir())
			var archive string
			t.Run("first start", func(t *testing.T) {
				s := launchWith(t, false, config)
				Eventually(t, "the server leads", func() bool { return s.CallInto("KVS.List", Map{}, new(any)) == nil })
				archive = s.HTTP("GET", "/v1/snapshot", "")
				s.HTTP("PUT", write, grpcRegistration)
			})
			s := launchWith(t, false, config, "await_restore = true")
			Eventually(t, "the server leads", func() bool {
				status, _ := s.TryHTTP("", "GET", "/v1/operator/raft/configuration", "")
				return status == 200
			})
			if status, body := s.TryHTTP("", "PUT", "/v1/snapshot?initial", archive); status != 409 {
				t.Errorf("initial restore over existing data: %d %s", status, body)
			}
			Eventually(t, "the server answers", func() bool { return s.CallInto("KVS.List", Map{}, new(any)) == nil })
		})
	}
}
