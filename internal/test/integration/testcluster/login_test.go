package testcluster

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"lictor/internal/test/kit/fakeoidc"
)

// An OIDC login can be completed on any agent, even after a leader change.
func TestOIDCLoginSurvivesLeaderChange(t *testing.T) {
	t.Parallel()
	const redirectURI = "http://localhost:8550/oidc/callback"
	p := fakeoidc.New(t) // the provider runs in real time, the servers in fake time
	Run(t, 3, 1, aclDenyConfig, func(c *Cluster) {
		now := time.Now()
		p.EditClaims = func(claims jwt.MapClaims) { claims["iat"], claims["exp"] = now.Unix(), now.Add(time.Hour).Unix() }
		leader := c.Leader()
		c.Eventually("ACLs are initialized", func() bool { return leader.Request("GET", "/v1/acl/tokens", "").OK() })
		method := fmt.Sprintf(`{"Name": "sso", "Type": "oidc", "Config": {"OIDCDiscoveryURL": %q, "OIDCClientID": %q, "OIDCClientSecret": %q,
			"AllowedRedirectURIs": [%q], "ClaimMappings": {"sub": "user"}}}`, p.URL, fakeoidc.ClientID, fakeoidc.ClientSecret, redirectURI)
		if a := leader.Request("PUT", "/v1/acl/auth-method", method); !a.OK() || strings.Contains(a.Body, "LoginKey") {
			t.Fatal(a.Body)
		}
		if a := leader.Request("PUT", "/v1/acl/binding-rule", `{"AuthMethod": "sso", "BindType": "service", "BindName": "of-${value.user}"}`); !a.OK() {
			t.Fatal(a.Body)
		}
		finish := func(n *Node, state, code string) {
			t.Helper()
			a := n.Request("POST", "/v1/acl/oidc/callback", fmt.Sprintf(`{"AuthMethod": "sso", "State": %q, "Code": %q, "ClientNonce": "mine"}`, state, code))
			if !a.OK() || !strings.Contains(a.Body, "of-alice") {
				t.Errorf("at %s: %d %s", n.Name, a.Status, a.Body)
			}
		}
		begin := func(n *Node) (state, code string) {
			t.Helper()
			a := n.Request("POST", "/v1/acl/oidc/auth-url", fmt.Sprintf(`{"AuthMethod": "sso", "RedirectURI": %q, "ClientNonce": "mine"}`, redirectURI))
			var reply struct{ AuthURL string }
			if err := json.Unmarshal([]byte(a.Body), &reply); err != nil || !a.OK() {
				t.Fatalf("at %s: %d %s", n.Name, a.Status, a.Body)
			}
			params := fakeoidc.Browse(t, reply.AuthURL).Query()
			return params.Get("state"), params.Get("code")
		}
		state, code := begin(leader)
		leader.Kill()
		finish(c.Leader(), state, code)
		state, code = begin(c.Node("c1"))
		leader.Start()
		c.WaitStable()
		finish(leader, state, code)
	})
}
