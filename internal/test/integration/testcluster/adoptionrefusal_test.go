package testcluster

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"lictor/internal/enrollment"
)

func TestAdoptionRefusesWhatCannotWork(t *testing.T) {
	for name, test := range map[string]struct{ hcl, want string }{
		"federation":        {`retry_join_wan = ["10.1.0.1"]`, "WAN federation"},
		"unverified client": {`tls { internal_rpc { verify_incoming = false } }`, "verify_incoming"},
		"unverified server": {`tls { internal_rpc { verify_server_hostname = false } }`, "verify_server_hostname"},
	} {
		t.Run(name, func(t *testing.T) {
			Run(t, 0, 0, "", func(plain *Cluster) {
				c := &enrolledCluster{plain, &enrollment.Founding{ManagementToken: "3fa85f64-5717-4562-b3fc-2c963f66afa6"}}
				issuer := newCertIssuer(plain)
				s := c.Add("s1", true, c.defaultToken(), issuer.issue("s1", "server", "dc1"), test.hcl,
					fmt.Sprintf(`bootstrap = true encrypt = %q acl { enabled = true tokens { initial_management = %q } }`, gossipKey, c.Founding.ManagementToken))
				c.WaitStable()
				body, err := json.Marshal(enrollment.AdoptRequest{CACert: string(issuer.ca.Cert), CAKey: string(issuer.ca.Key)})
				c.check(err)
				if r := s.Request("PUT", "/v1/operator/cluster/adopt", string(body)); r.Status != http.StatusBadRequest || !strings.Contains(r.Body, test.want) {
					c.Errorf("adopt: %d %s", r.Status, r.Body)
				}
				if r := s.Request("GET", "/v1/operator/cluster", ""); !strings.Contains(r.Body, "does not use enrollment") {
					c.Errorf("status after the refusal: %d %s", r.Status, r.Body)
				}
			})
		})
	}
}
