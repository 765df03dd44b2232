package reason

import (
	"errors"
	"fmt"
	"net/http"
	"testing"
)

func TestReasonSurvivesWrapping(t *testing.T) {
	cause := errors.New("full")
	err := fmt.Errorf("write: %w", WithSubject(cause, Quota, "team"))
	kind, subject := Get(err)
	if kind != Quota || subject != "team" || !errors.Is(err, cause) || err.Error() != "write: full" {
		t.Errorf("got %q, %q from %v", kind, subject, err)
	}
	if Is(cause, Quota) || Is(nil, Quota) {
		t.Error("an error without a reason has one")
	}
}

func TestHeaderOverridesText(t *testing.T) {
	h := http.Header{}
	SetHeader(h, "", "")
	if kind, _ := FromResponse(h, `no such key "Permission denied"`); kind != Other {
		t.Errorf("got %q", kind)
	}
	SetHeader(h, Quota, "team")
	if kind, subject := FromResponse(h, ""); kind != Quota || subject != "team" {
		t.Errorf("got %q, %q", kind, subject)
	}
}

func TestResponsesWithoutHeader(t *testing.T) {
	for body, want := range map[string]string{
		`quota "a.b" exceeded: MaxKeys is 1`:                           "quota_exceeded a.b",
		`{"Errors":[{"OpIndex":1,"What":"quota \"q\" exceeded: x"}]}`:  "quota_exceeded q",
		`{"Errors":[{"What":"stale"},{"What":"Permission denied"}]}`:   "permission_denied ",
		`{"Errors":[{"OpIndex":0,"What":"lock is already held"}]}`:     "txn_rolled_back ",
		`rpc error making call: Invalid Session TTL '1', must be`:      "invalid_session_ttl ",
		`unknown query "KV.New"`:                                       "unknown_method ",
		`unknown kind of rows "peerings"`:                              "unknown_method ",
		`Invalid URL path: not a recognized HTTP API endpoint`:         "unknown_path ",
		`Remote DC has no server currently reachable (dc2)`:            "no_route ",
		`primary datacenter "dc1": No path to datacenter`:              " ",
		`Connect must be enabled in order to use this endpoint`:        "feature_disabled ",
		`a quota needs Lictor servers: datacenter "dc1" runs Consul 1`: "needs_lictor ",
		`unknown field`: " ",
	} {
		kind, subject := FromResponse(http.Header{}, body)
		if got := string(kind) + " " + subject; got != want {
			t.Errorf("%s: got %q, want %q", body, got, want)
		}
	}
}
