package testcluster

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"lictor/internal/test/fakeoidc"
)

// Who has begun to log in with a browser ends it at whichever agent is asked, whoever leads by then.
func TestALoginOutlivesTheLeader(t *testing.T) {
	const home = "http://localhost:8550/oidc/callback"
	p := fakeoidc.New(t) // in real time, which is not that of the servers
	Run(t, 3, 1, closed, func(c *Cluster) {
		now := time.Now()
		p.Forge = func(all jwt.MapClaims) { all["iat"], all["exp"] = now.Unix(), now.Add(time.Hour).Unix() }
		leader := c.Leader()
		c.Eventually("the first token is there", func() bool { return leader.Ask("GET", "/v1/acl/tokens", "").OK() })
		method := fmt.Sprintf(`{"Name": "sso", "Type": "oidc", "Config": {"OIDCDiscoveryURL": %q, "OIDCClientID": %q, "OIDCClientSecret": %q,
			"AllowedRedirectURIs": [%q], "ClaimMappings": {"sub": "user"}}}`, p.URL, fakeoidc.ClientID, fakeoidc.ClientSecret, home)
		if a := leader.Ask("PUT", "/v1/acl/auth-method", method); !a.OK() || strings.Contains(a.Body, "LoginKey") {
			t.Fatal(a.Body)
		}
		if a := leader.Ask("PUT", "/v1/acl/binding-rule", `{"AuthMethod": "sso", "BindType": "service", "BindName": "of-${value.user}"}`); !a.OK() {
			t.Fatal(a.Body)
		}
		finish := func(n *Node, state, code string) {
			t.Helper()
			a := n.Ask("POST", "/v1/acl/oidc/callback", fmt.Sprintf(`{"AuthMethod": "sso", "State": %q, "Code": %q, "ClientNonce": "mine"}`, state, code))
			if !a.OK() || !strings.Contains(a.Body, "of-alice") {
				t.Errorf("at %s: %d %s", n.Name, a.Status, a.Body)
			}
		}
		begin := func(n *Node) (state, code string) {
			t.Helper()
			a := n.Ask("POST", "/v1/acl/oidc/auth-url", fmt.Sprintf(`{"AuthMethod": "sso", "RedirectURI": %q, "ClientNonce": "mine"}`, home))
			var there struct{ AuthURL string }
			if err := json.Unmarshal([]byte(a.Body), &there); err != nil || !a.OK() {
				t.Fatalf("at %s: %d %s", n.Name, a.Status, a.Body)
			}
			back := fakeoidc.Browse(t, there.AuthURL).Query()
			return back.Get("state"), back.Get("code")
		}
		state, code := begin(leader)
		leader.Kill()
		finish(c.Leader(), state, code)
		state, code = begin(c.Node("c1"))
		leader.Start()
		c.Settled()
		finish(leader, state, code)
	})
}
