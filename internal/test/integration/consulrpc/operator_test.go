package consulrpc

import (
	"testing"
)

func TestOperatorReplay(t *testing.T) {
	s := Start(t, ACLs, `node_id = "492b94c2-0c22-ad55-bb14-09e2fa38e3b2"`)
	Eventually(t, "autopilot is healthy", func() bool {
		status, _ := s.TryHTTP(ManagementToken, "GET", "/v1/operator/autopilot/health", "")
		return status == 200
	})
	for _, r := range Load(t, "operator") {
		_, recordedErr := r.Reply()
		switch {
		case recordedErr != nil:
			s.Replay(r)
		case r.Method == "Status.Leader", r.Method == "Status.Peers":
			want := Map{"Status.Leader": s.Addr, "Status.Peers": []any{s.Addr}}[r.Method]
			if diff := Diff(s.MustCall(r.Method, r.Args()), want); diff != "" {
				t.Errorf("%s: %s", r.Method, diff)
			}
		case r.Method == "Internal.KeyringOperation":
			expectRPCError(t, s, r.Method, r.Args(), "Keyring is empty")
		case r.Method == "Operator.Usage":
			s.Replay(r, "Nodes", "Services", "ServiceInstances", "BillableServiceInstances", "connect-proxy", "connect-native")
		default:
			s.Replay(r, "Address", "LastIndex", "LastTerm", "StableSince")
		}
	}
}

func TestKeyringRotation(t *testing.T) {
	const old, next = "AAAAAAAAAAAAAAAAAAAAAA==", "AQAAAAAAAAAAAAAAAAAAAA=="
	const method = "Internal.KeyringOperation"
	s := Start(t, `encrypt = "`+old+`"`)
	expectRPCError(t, s, method, Map{"Operation": "install", "Key": next, "LocalOnly": true}, "local-only")
	expectRPCError(t, s, method, Map{"Operation": "list", "RelayFactor": 6}, "relay factor")
	s.MustCall(method, Map{"Operation": "install", "Key": next})
	s.MustCall(method, Map{"Operation": "use", "Key": next})
	s.MustCall(method, Map{"Operation": "remove", "Key": old})
	want := Map{"Responses": []any{Map{"Datacenter": "dc1", "NumNodes": int64(1), "Keys": Map{next: int64(1)}, "PrimaryKeys": Map{next: int64(1)}}}}
	if diff := Diff(s.MustCall(method, Map{"Operation": "list", "LocalOnly": true}), want); diff != "" {
		t.Error(diff)
	}
}
