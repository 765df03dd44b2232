//go:build e2e && linux

package envoy

import (
	"fmt"
	"strings"
	"testing"

	"github.com/miekg/dns"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"lictor/internal/test/kit/dataplaneclient"
	"lictor/internal/test/kit/proccluster"
)

func TestDataplaneStaticToken(t *testing.T) {
	t.Parallel()
	c := startPodCluster(t, nil)
	api, web := c.startPair(c.Follower())
	c.denialArrives(c.Leader(), web)
	must(t, c.resolvesAPI(web))
	c.requireUnmoved(api, web)
}

func TestDataplaneDNS(t *testing.T) {
	t.Parallel()
	c := startPodCluster(t, nil)
	api, web := c.register("api", c.Server(0)), c.register("web", c.Follower()).withToken(c.newToken("web"))
	c.connect(web)
	eventually(t, "api has an A record", func() error { return c.resolvesAPI(web) })
	must(t, c.answers(web, "tcp", dns.Question{Name: "api.service.consul.", Qtype: dns.TypeSRV}, fmt.Sprintf(" %d ", api.app.port)))
	eventually(t, "api has a virtual IP", func() error {
		return c.answers(web, "udp", dns.Question{Name: "api.virtual.consul.", Qtype: dns.TypeA}, "\t240.")
	})
	if reply := c.lookup(web, "udp", "missing.service.consul.", dns.TypeA); reply.Rcode != dns.RcodeNameError {
		t.Errorf("want NXDOMAIN, got:\n%v", reply)
	}
}

// Three pods claim to be api's sidecar. Only the last has service:write on api.
func TestDataplaneTokenWithoutPermission(t *testing.T) {
	t.Parallel()
	c := startPodCluster(t, nil)
	owner := c.register("api", c.Leader())
	blind, reader := *owner, *owner

	var keysOnly token
	c.put("acl/policy", object{"Name": "keys", "Rules": `key_prefix "" { policy = "read" }`})
	must(t, c.Leader().Call("PUT", "/v1/acl/token", object{"Policies": []object{{"Name": "keys"}}}, &keysOnly))
	if _, err := dataplaneclient.Start(t, blind.withToken(keysOnly).options).Bootstrap(); status.Code(err) != codes.PermissionDenied {
		t.Errorf("without service:read, want PermissionDenied, got %v", err)
	}

	c.launch(reader.withToken(c.newToken("web")))
	must(t, c.launch(owner.withToken(c.newToken("api"))).envoy.WaitReady())
	must(t, reader.envoy.Await(proccluster.Timeout, proccluster.True(func() bool {
		return strings.Contains(reader.envoy.Log(), fmt.Sprintf("closed: %d,", codes.PermissionDenied))
	})))
	for p, want := range map[*pod]bool{owner: true, &reader: false} {
		var dump string
		must(t, p.envoy.Call("GET", "/config_dump", nil, &dump))
		for _, text := range []string{"BEGIN CERTIFICATE", "public_listener"} {
			if got := strings.Contains(dump, text); got != want {
				t.Errorf("with service:write %t, Envoy has %q: %t", want, text, got)
			}
		}
	}
}
