//go:build e2e && linux

package envoy

import (
	"crypto"
	"crypto/x509"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"github.com/hashicorp/consul/proto-public/pbacl"

	"lictor/internal/foundation/pki"
	"lictor/internal/test/kit/dataplaneclient"
)

// addAuthMethod gives a JWT that c.issuer signed the service identity of its subject.
func (c *podCluster) addAuthMethod() {
	c.t.Helper()
	var err error
	c.issuer, _, err = pki.NewKey()
	must(c.t, err)
	public, err := x509.MarshalPKIXPublicKey(c.issuer.Public())
	must(c.t, err)
	c.put("acl/auth-method", object{"Name": "pods", "Type": "jwt", "Config": object{
		"JWTValidationPubKeys": []string{pki.EncodePEM("PUBLIC KEY", public)}, "JWTSupportedAlgs": []string{"ES256"}, "ClaimMappings": object{"sub": "name"}}})
	c.put("acl/binding-rule", object{"AuthMethod": "pods", "BindType": "service", "BindName": "${value.name}"})
}

func (c *podCluster) login(service string, signer crypto.Signer) *pbacl.LoginRequest {
	c.t.Helper()
	claims := jwt.MapClaims{"sub": service, "nbf": time.Now().Add(-time.Minute).Unix(), "exp": time.Now().Add(time.Hour).Unix()}
	signed, err := jwt.NewWithClaims(jwt.SigningMethodES256, claims).SignedString(signer)
	must(c.t, err)
	return &pbacl.LoginRequest{AuthMethod: "pods", BearerToken: signed, Meta: map[string]string{"pod": "default/" + service + "-0"}}
}

// requireLogins fails unless exactly these services have a token. consul-k8s finds a pod's token by the JSON in its description.
func (c *podCluster) requireLogins(services ...string) {
	c.t.Helper()
	var tokens []struct{ Description string }
	must(c.t, c.Leader().Call("GET", "/v1/acl/tokens?authmethod=pods&consistent", nil, &tokens))
	var got, want []string
	for _, t := range tokens {
		got = append(got, t.Description)
	}
	for _, service := range services {
		want = append(want, fmt.Sprintf(`token created via login: {"pod":"default/%s-0"}`, service))
	}
	if slices.Sort(got); !slices.Equal(got, want) {
		c.t.Fatalf("the tokens are %q, want %q", got, want)
	}
}

// This test uses all six methods.
func TestDataplaneLoginAndLogout(t *testing.T) {
	t.Parallel()
	c := startPodCluster(t, nil)
	c.addAuthMethod()
	api, web := c.register("api", c.Leader()), c.register("web", c.Follower())
	api.options.Login, web.options.Login = c.login("api", c.issuer), c.login("web", c.issuer)
	web.options.NodeName, web.options.NodeID = "", podNodeID
	c.awaitAllServers(c.launch(api), c.launch(web))
	awaitAllowed(t, web.dial, httpRequests())
	c.denialArrives(c.Leader(), web)
	must(t, c.resolvesAPI(web))

	untrustedKey, _, err := pki.NewKey()
	must(t, err)
	forged := c.newPod("api", c.Follower())
	forged.options.Login = c.login("api", untrustedKey)
	forged.Client = dataplaneclient.Start(t, forged.options)
	c.awaitFailure("login failed: rpc error: code = Unauthenticated", forged)

	c.requireLogins("api", "web")
	must(t, web.Close())
	c.requireLogins("api")
}

// The pod's server is frozen during the writes, so that it is still catching up when the pod's calls arrive.
func TestDataplaneStartsRightAfterRegistration(t *testing.T) {
	t.Parallel()
	c := startPodCluster(t, nil)
	c.addAuthMethod()
	leader, follower := c.Leader(), c.Follower()
	prepare := func(service string) *pod {
		p, request := c.newPod(service, follower), c.login(service, c.issuer)
		var created token
		must(t, follower.Freeze())
		c.addToCatalog(leader, service, p)
		must(t, leader.WithToken("").Call("POST", "/v1/acl/login", object{"AuthMethod": request.AuthMethod, "BearerToken": request.BearerToken}, &created))
		must(t, follower.Thaw())
		return p.withToken(created)
	}
	for i := range 20 {
		service := fmt.Sprint("job", i)
		p := prepare(service)
		params := c.connect(p)
		got := []string{params.GetIdentity(), params.GetNodeName(), params.GetDatacenter(), params.GetNamespace(), params.GetPartition()}
		if want := []string{service, podNode, "dc1", "default", "default"}; !slices.Equal(got, want) {
			t.Fatalf("the bootstrap parameters are %q, want %q", got, want)
		}
		c.awaitAllServers(p)
		c.requireUnmoved(p)
	}
	api, web := c.launch(prepare("api")), c.launch(prepare("web"))
	awaitAllowed(t, web.dial, httpRequests())
	c.requireUnmoved(api, web)
}
