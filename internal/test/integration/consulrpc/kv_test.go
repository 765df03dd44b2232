package consulrpc

import (
	"slices"
	"strings"
	"testing"
)

func txnKVOp(verb string, entry Map) Map { return Map{"KV": Map{"Verb": verb, "DirEnt": entry}} }

func TestKVRejectsBadRequests(t *testing.T) {
	s := Start(t, `limits { kv_max_value_size = 100 txn_max_req_len = 150 }`)
	large := Map{"Key": "k", "Value": strings.Repeat("x", 101)}
	set := txnKVOp("set", Map{"Key": "k", "Value": strings.Repeat("x", 100)})
	for _, c := range []struct {
		method string
		args   Map
		want   string
	}{
		{"KVS.Apply", Map{"Op": "set", "DirEnt": large}, "kv_max_value_size"},
		{"KVS.Apply", Map{"Op": "get"}, "unknown KV operation"},
		{"Session.Apply", Map{"Op": "renew"}, "unknown session operation"},
		{"Txn.Apply", Map{"Ops": []Map{txnKVOp("set", large)}}, "kv_max_value_size"},
		{"Txn.Apply", Map{"Ops": []Map{set, set}}, "txn_max_req_len"},
		{"Txn.Apply", Map{"Ops": slices.Repeat([]Map{set}, 129)}, "too many operations"},
		{"Txn.Apply", Map{"Ops": []Map{set, {"Intention": Map{"Op": "create"}}}}, "intentions are not supported"},
		{"Txn.Apply", Map{"Ops": []Map{{"KV": set["KV"], "Node": Map{"Verb": "get"}}}}, "several operations"},
		{"Txn.Read", Map{"Ops": []Map{set}}, "read-only"},
	} {
		if _, err := s.Call(c.method, c.args); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %v, want %q", c.method, err, c.want)
		}
	}
	if keys := s.MustCall("KVS.ListKeys", Map{}).(Map)["Keys"]; keys != nil {
		t.Errorf("rejected requests wrote %v", keys)
	}
}

func TestTxnVerbs(t *testing.T) {
	s := Start(t)
	id := s.MustCall("Session.Apply", Map{"Op": "create", "Session": Map{"Node": "s1"}})
	session := s.MustCall("Session.Get", Map{"Session": id}).(Map)["Sessions"].([]any)[0].(Map)
	if session["NodeChecks"] != nil || !isZero(session["LockDelay"]) {
		t.Errorf("the server added defaults to the session: %v", session)
	}
	// apply runs each verb on a row, passing on the ModifyIndex of the previous result.
	apply := func(kind, field string, row Map, verbs string) {
		for verb := range strings.FieldsSeq(verbs) {
			op := Map{"Verb": verb, "Node": "n"}
			op[field] = row
			reply := s.MustCall("Txn.Apply", Map{"Ops": []Map{{kind: op}}}).(Map)
			if reply["Errors"] != nil {
				t.Fatalf("%s %s: %v", kind, verb, reply)
			}
			for _, result := range reply["Results"].([]any) {
				row["ModifyIndex"] = result.(Map)[kind].(Map)["ModifyIndex"]
			}
		}
	}
	apply("KV", "DirEnt", Map{"Key": "k", "Session": id}, `get-or-empty cas cas get lock check-session unlock get-tree check-index
		delete-cas check-not-exists set delete check-not-exists set delete-tree check-not-exists`)
	const verbs = "cas cas get delete-cas set delete set"
	apply("Node", "Node", Map{"Node": "n", "Address": "127.0.0.9"}, verbs)
	apply("Service", "Service", Map{"ID": "s", "Service": "s"}, verbs)
	apply("Check", "Check", Map{"Node": "n", "CheckID": "c"}, verbs)
	apply("Session", "Session", Map{"ID": id}, "delete")
	if left := s.MustCall("Session.Renew", Map{"SessionID": id}).(Map)["Sessions"]; left != nil {
		t.Errorf("renewed a deleted session: %v", left)
	}
}

func TestTxnReadOmitsUnreadableKeys(t *testing.T) {
	s := Start(t, ACLs)
	s.HTTP("PUT", "/v1/kv/secret", "x")
	token := s.MustCall("ACL.TokenSet", Map{"Token": ManagementToken}).(Map)["SecretID"]
	for _, key := range []string{"secret", "missing"} { // the reply must not show which one exists
		reply := s.MustCall("Txn.Read", Map{"Token": token, "Ops": []Map{txnKVOp("get", Map{"Key": key})}}).(Map)
		if results, _ := reply["Results"].([]any); len(results) > 0 || reply["Errors"] != nil || reply["ResultsFilteredByACLs"] != true {
			t.Errorf("%s: %v", key, reply)
		}
	}
}
