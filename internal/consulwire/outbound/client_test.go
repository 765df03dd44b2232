package outbound

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"lictor/catalog"
	"lictor/internal/acl"
	aclstore "lictor/internal/acl/store"
	wire "lictor/internal/consulwire"
	"lictor/internal/mesh/ca"
	"lictor/internal/mesh/configentry"
	"lictor/internal/replicator"
	"lictor/internal/rpc"
	"lictor/internal/session"
	"lictor/internal/state"
	"lictor/internal/txn"
	"lictor/internal/view"
	"lictor/kv"
)

type fields = map[string]any

// fakeServer answers RPCs with a reply or a ServerError.
type fakeServer func(method string, args fields) any

func (f fakeServer) Call(_ context.Context, method string, body []byte) ([]byte, error) {
	var args fields
	if err := wire.Decode(body, &args); err != nil {
		return nil, err
	}
	reply := f(method, args)
	if err, ok := reply.(wire.ServerError); ok {
		return nil, err
	}
	return wire.Encode(reply)
}

func clientOf(version string, f fakeServer) *Client {
	return &Client{Conn: f, Server: Server{Datacenter: "dc1", Version: version}}
}

func encoded(t *testing.T, args any) []byte {
	t.Helper()
	body, err := rpc.Append(nil, args)
	if err != nil {
		t.Fatal(err)
	}
	return body
}

func TestErrorCodes(t *testing.T) {
	unknown := rpc.CodeOf(state.ErrOutcomeUnknown)
	for text, want := range map[string][2]rpc.Code{ // for a read and a write
		"rpc error making call: No cluster leader":                           {rpc.NoLeader, rpc.NoLeader},
		"Raft leader not found in server lookup mapping":                     {rpc.NoLeader, rpc.NoLeader},
		"raft apply failed: node is not the leader":                          {rpc.NoLeader, rpc.NoLeader},
		"rpc error getting client: failed to get conn: connection refused":   {rpc.NoLeader, rpc.NoLeader},
		"raft apply failed: leadership lost while committing log":            {rpc.NoLeader, unknown},
		"rpc error making call: EOF":                                         {rpc.NoLeader, unknown},
		"rpc error making call: Remote DC has no server currently reachable": {rpc.NoDatacenter, rpc.NoDatacenter},
		`Permission denied: token lacks permission on "No cluster leader"`:   {rpc.PermissionDenied, rpc.PermissionDenied},
		`invalid session "No cluster leader"`:                                {rpc.Internal, rpc.Internal},
		"failed to parse filter: unexpected EOF":                             {rpc.Internal, rpc.Internal},
		"rpc: can't find method Operator.Usage":                              {rpc.NotImplemented, rpc.NotImplemented},
	} {
		for i, write := range []bool{false, true} {
			if got := rpc.CodeOf(new(Client).TranslateError(wire.ServerError(text), write)); got != want[i] {
				t.Errorf("%q, write %t: got %s, want %s", text, write, got, want[i])
			}
		}
	}
}

func TestNothingIsDroppedSilently(t *testing.T) {
	c := clientOf("1.21.4", func(method string, _ fields) any {
		t.Errorf("%s was sent", method)
		return nil
	})
	for method, args := range map[string]any{
		kv.PutMethod.Name:           &kv.Put{Key: "k", TTL: "1h"},
		session.LockMethod.Name:     &session.Lock{Key: "k", TTL: "1h"},
		txn.WriteMethod.Name:        &txn.Ops{{Check: &txn.CheckOp{Check: catalog.Check{Definition: catalog.CheckTarget{SuccessBeforePassing: 2}}}}},
		catalog.RegisterMethod.Name: &catalog.Register{Service: &catalog.Instance{Ports: []catalog.NamedPort{{Name: "a"}}}},
		kv.SearchMethod.Name:        &kv.Search{},
	} {
		if _, err := c.Call(t.Context(), rpc.Header{}, method, encoded(t, args)); rpc.CodeOf(err) != rpc.NotImplemented || !strings.Contains(err.Error(), "needs Lictor servers") {
			t.Errorf("%s: %v", method, err)
		}
	}
	if _, err := c.Call(t.Context(), rpc.Header{Note: "why"}, kv.PutMethod.Name, encoded(t, &kv.Put{Key: "k"})); rpc.CodeOf(err) != rpc.NotImplemented {
		t.Errorf("a change note: %v", err)
	}
	c.Server.Version = "1.7.3"
	q := &view.Request{Query: catalog.ServiceHealthQuery.Name, Args: encoded(t, &catalog.ServiceHealth{Service: "web", Peer: "other", Imported: true})}
	if _, err := c.Fetch(t.Context(), rpc.Header{}, q); rpc.CodeOf(err) != rpc.NotImplemented {
		t.Errorf("a peer that the server would ignore: %v", err)
	}
}

func TestConfigEntryFieldsNeedTheirVersion(t *testing.T) {
	for _, tc := range []struct{ version, kind, text, refused string }{
		{"1.7.3", "service-resolver", `{"Redirect": {"Service": "web", "Peer": "other"}}`, "Redirect.Peer needs Consul 1.14"},
		{"1.14.0", "service-resolver", `{"Redirect": {"Service": "web", "Peer": "other"}}`, ""},
		{"1.16.4", "http-route", `{"Rules": [{"Filters": {"RetryFilter": {"NumRetries": 3}}}]}`, "Filters.RetryFilter needs Consul 1.17"},
		{"1.16.4", "file-system-certificate", `{}`, "kind file-system-certificate needs Consul 1.19"},
		{"1.7.3", "service-resolver", `{"RequestTimeout": "9s"}`, "service-resolver.RequestTimeout"},
		{"1.7.3", "service-router", `{"Routes": [{"Destination": {"RequestTimeout": "9s"}}]}`, ""},
		{"1.7.3", "service-router", `{"Routes": [{"Destination": {"RequestHeaders": {"Remove": ["a"]}}}]}`, "Destination.RequestHeaders"},
		{"1.7.3", "proxy-defaults", `{"Config": {"Peer": "x"}, "MeshGateway": {"Mode": "local"}, "TransparentProxy": {"DialedDirectly": false}}`, ""},
	} {
		err := clientOf(tc.version, nil).newCall(rpc.Header{}, state.ReadOptions{}).checkConfigEntry(&configentry.Entry{Kind: tc.kind, Text: tc.text})
		if (err != nil) != (tc.refused != "") || !strings.Contains(fmt.Sprint(err), tc.refused) {
			t.Errorf("%s on %s: got %v, want %q", tc.text, tc.version, err, tc.refused)
		}
	}
}

func TestLocalityAndTokensByServiceReachConsul116(t *testing.T) {
	for version, want := range map[string]string{"1.15.0": "[]", "1.16.4": "[Catalog.Register ACL.TokenList]"} {
		var sent []string
		c := clientOf(version, func(method string, _ fields) any {
			sent = append(sent, method)
			return fields{}
		}).newCall(rpc.Header{}, state.ReadOptions{})
		_, registerErr := register(t.Context(), c, &catalog.Register{Service: &catalog.Instance{Locality: &catalog.Locality{Region: "r"}}})
		_, _, listErr := listTokens(t.Context(), c, &aclstore.ListTokens{ServiceName: "web"})
		if fmt.Sprint(sent) != want {
			t.Errorf("%s: sent %v, want %s: %v, %v", version, sent, want, registerErr, listErr)
		}
	}
}

func TestFollow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		replies := []fields{{"Index": 5, "v": "a"}, {"Index": 5, "v": "a"}, {"Index": 5, "v": "hidden by an ACL change"}, {"Index": 7, "v": "b"},
			{"Index": 7, "v": "b", "LastContact": time.Minute}}
		var asked []any
		c := clientOf("1.21.4", func(_ string, args fields) any {
			reply := replies[len(asked)]
			if asked = append(asked, args["MinQueryIndex"]); args["AllowStale"] != (len(asked) > 1) {
				t.Errorf("call %d has AllowStale %v", len(asked), args["AllowStale"])
			}
			reply["KnownLeader"], reply["Keys"] = true, []any{reply["v"]}
			return reply
		})
		var delivered []string
		start := time.Now()
		err := c.Follow(t.Context(), rpc.Header{}, &view.Request{Query: kv.KeysQuery.Name, Args: encoded(t, &kv.Keys{})}, func(r *view.Response) error {
			var list kv.KeyList
			err := rpc.Decode(r.Body, &list)
			delivered = append(delivered, list.Keys...)
			return err
		})
		if !errors.Is(err, state.ErrNoLeader) || strings.Join(delivered, ",") != "a,hidden by an ACL change,b" {
			t.Errorf("delivered %q, then %v", delivered, err)
		}
		if got := fmt.Sprint(asked); got != "[0 5 0 5 7]" {
			t.Errorf("blocked on %s; a query that ends early without a change must be followed by one that does not block", got)
		}
		if paused := time.Since(start); paused != 2*minFollowInterval {
			t.Errorf("two replies without a new index caused a pause of %s", paused)
		}
	})
}

// aclServer stores one token, which only its leader knows.
func aclServer(token fields, rules string) fakeServer {
	return func(method string, args fields) any {
		switch {
		case method == "ACL.TokenRead" && args["AllowStale"] == true:
			return fields{} // as Consul 1.7 reports an unknown token
		case method == "ACL.TokenRead":
			token["AccessorID"], token["Roles"] = "accessor", []fields{{"ID": "role"}}
			return fields{"Token": token, "SourceDatacenter": "dc1"}
		case method == "ACL.RoleResolve":
			return fields{"Roles": []fields{{"ID": "role", "Policies": []fields{{"ID": "policy"}}}}}
		case method == "ACL.PolicyResolve":
			return fields{"Policies": []fields{{"ID": "policy", "Rules": rules}}}
		case method == "ConfigEntry.ListAll":
			packed, _ := wire.Encode(0, fields{"Index": 3})
			return packed
		}
		return fields{"ActiveRootID": "root", "TrustDomain": "t.consul", "KnownLeader": true}
	}
}

func TestResolveForSecondary(t *testing.T) {
	for name, tc := range map[string]struct {
		token fields
		want  rpc.Code
	}{
		"global":  {fields{}, ""},
		"local":   {fields{"Local": true}, rpc.PermissionDenied},
		"expired": {fields{"ExpirationTime": time.Now().Add(-time.Minute)}, rpc.PermissionDenied},
		"legacy":  {fields{"Rules": `key "" { policy = "deny" }`}, rpc.PermissionDenied},
	} {
		c := clientOf("1.7.3", aclServer(tc.token, `key "k" { policy = "read" }`))
		reply, err := c.Call(t.Context(), rpc.Header{Token: "secret"}, aclstore.ResolveGlobalMethod.Name,
			encoded(t, &aclstore.ResolveGlobalRequest{Datacenter: "dc2"}))
		var resolution *aclstore.Resolution
		switch {
		case tc.want != "":
			if rpc.CodeOf(err) != tc.want {
				t.Errorf("%s: got %v", name, err)
			}
		case err != nil || rpc.Decode(reply, &resolution) != nil || !resolution.Authorizer(acl.Defaults{}).Allow(acl.Key, "k", acl.Read):
			t.Errorf("%s: got %+v, %v", name, resolution, err)
		}
	}
}

func TestLeafTermsNeedServiceWrite(t *testing.T) {
	c := clientOf("1.21.4", aclServer(fields{}, `service "web" { policy = "write" }`))
	for service, want := range map[string]bool{"web": true, "db": false} {
		q := &view.Request{Query: ca.TermsQuery.Name, Args: encoded(t, &ca.ForService{Service: service})}
		err := c.Follow(t.Context(), rpc.Header{Token: "secret"}, q, func(*view.Response) error { return io.EOF })
		if errors.Is(err, io.EOF) != want || !want && !isDenial(err) {
			t.Errorf("%s: %v", service, err)
		}
	}
}

// Consul would filter the list, and the secondary would delete the hidden entries.
func TestReplicationTokenMustReadAllEntries(t *testing.T) {
	const all = `operator = "write" service_prefix "" { policy = "read" intentions = "read" } `
	for rules, want := range map[string]error{all: nil, `operator = "write"`: wire.ErrPartialEntryList, all + `service "db" { policy = "read" intentions = "deny" }`: wire.ErrPartialEntryList} {
		list := &replicator.ListRequest{Kinds: []replicator.KindIndex{{Kind: "config-entries"}}}
		if _, err := clientOf("1.9.0", aclServer(fields{}, rules)).Call(t.Context(), rpc.Header{Token: "secret"}, replicator.ListMethod.Name, encoded(t, list)); !errors.Is(err, want) {
			t.Errorf("%s: got %v, want %v", rules, err, want)
		}
	}
}
