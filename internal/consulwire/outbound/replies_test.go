package outbound

import (
	"errors"
	"fmt"
	"testing"

	"lictor/catalog"
	"lictor/internal/acl"
	aclstore "lictor/internal/acl/store"
	wire "lictor/internal/consulwire"
	"lictor/internal/rpc"
	"lictor/internal/view"
)

// fetch runs a query once and decodes its result.
func fetch[A comparable, R any](t *testing.T, c *Client, h rpc.Header, q rpc.Query[A, R], args A) (result R, err error) {
	t.Helper()
	response, err := c.Fetch(t.Context(), h, &view.Request{Query: q.Name, Args: encoded(t, &args)})
	if err != nil {
		return result, err
	}
	err = rpc.Decode(response.Body, &result)
	return result, err
}

func TestDeletingMissingACLObject(t *testing.T) {
	for kind, method := range map[string]string{
		"token": aclstore.DeleteTokenMethod.Name, "policy": aclstore.DeletePolicyMethod.Name, "role": aclstore.DeleteRoleMethod.Name,
		"binding rule": aclstore.DeleteBindingRuleMethod.Name, "auth method": aclstore.DeleteAuthMethodMethod.Name,
	} {
		remove := func(reply any) (existed bool, err error) {
			body, err := clientOf("1.21.4", func(string, fields) any { return reply }).Call(t.Context(), rpc.Header{}, method, nil)
			if err == nil {
				err = rpc.Decode(body, &existed)
			}
			return existed, err
		}
		for _, prefix := range []string{"", forwardedPrefix} {
			if existed, err := remove(wire.ServerError(prefix + kind + " does not exist: ACL not found")); existed || err != nil {
				t.Errorf("missing %s: got %t, %v", kind, existed, err)
			}
		}
		if _, err := remove(wire.ServerError("ACL not found")); !errors.Is(err, acl.ErrNotFound) {
			t.Errorf("%s, with an unknown request token: got %v", kind, err)
		}
		if existed, err := remove(true); !existed || err != nil {
			t.Errorf("existing %s: got %t, %v", kind, existed, err)
		}
	}
}

func TestUsageOfAnotherDatacenter(t *testing.T) {
	c := clientOf("1.21.4", func(_ string, args fields) any { // like Consul, it ignores Datacenter
		usage := fields{"dc1": fields{"Services": 1}}
		if args["Global"] == true {
			usage["dc2"] = fields{"Services": 2}
		}
		return fields{"Usage": usage, "Index": 5}
	})
	for datacenter, want := range map[string]string{"": "1 <nil>", "dc2": "2 <nil>", "dc3": "0 No path to datacenter"} {
		usage, err := fetch(t, c, rpc.Header{Datacenter: datacenter}, catalog.UsageQuery, catalog.Count{})
		if got := fmt.Sprint(usage.Services, " ", err); got != want {
			t.Errorf("datacenter %q: got %s, want %s", datacenter, got, want)
		}
	}
}

// A blocked Catalog.NodeServiceList does not return when its node is deregistered or renamed.
func TestNodeIsReadWithNodeServices(t *testing.T) {
	c := clientOf("1.21.4", func(method string, args fields) any {
		switch {
		case method != "Catalog.NodeServices":
			return wire.ServerError("unexpected " + method)
		case args["Node"] == "n1":
			return fields{"NodeServices": fields{"Node": fields{"Node": "n1"}, "Services": fields{"web-1": fields{"ID": "web-1", "Service": "web"}}}}
		}
		return fields{"NodeServices": nil}
	})
	node, err := fetch(t, c, rpc.Header{}, catalog.NodeQuery, catalog.OnNode{Node: "n1"})
	if err != nil {
		t.Fatal(err)
	}
	if web := node.Services["web-1"]; web == nil || web.Node != "n1" || web.Tags == nil {
		t.Errorf("got instance %+v", web)
	}
	if node, err := fetch(t, c, rpc.Header{}, catalog.NodeQuery, catalog.OnNode{Node: "gone"}); node != nil || err != nil {
		t.Errorf("missing node: got %+v, %v", node, err)
	}
}
