package testcluster

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// After a forced removal, client agents replace their auto_encrypt certificates, also one that was cut off and can no longer connect.
func TestRemovedRootRenewsAgentCertificates(t *testing.T) {
	t.Parallel()
	Run(t, 0, 0, "", func(c *Cluster) {
		o := newCertIssuer(c)
		server := o.Add("s1", true, "bootstrap_expect = 1 auto_encrypt { allow_tls = true }", o.issue("s1", "server", "dc1"))
		hcl := fmt.Sprintf(`tls { defaults { ca_file = %q verify_outgoing = true } } auto_encrypt { tls = true }`, filepath.Join(c.dir, "s1-ca.pem"))
		connected, cutOff := o.Add("c1", false, hcl), o.Add("c2", false, hcl)
		o.WaitStable()
		connected.PutWithRetry("a", "1")
		cutOff.PutWithRetry("a", "2")
		const leafPath = "/v1/agent/connect/ca/leaf/web"
		leaf := connected.Get(leafPath)
		var roots struct{ ActiveRootID string }
		if err := json.Unmarshal([]byte(server.Get("/v1/connect/ca/roots")), &roots); err != nil {
			t.Fatal(err)
		}

		c.Cut(cutOff)
		c.Sleep(5 * time.Minute)
		server.putOK("/v1/connect/ca/configuration", `{"Provider": "consul", "Config": {"PrivateKeyBits": 384}}`)
		server.expectResponse("DELETE /v1/operator/ca/roots/"+roots.ActiveRootID+"?force=false", "", 400, "may still be valid")
		server.expectResponse("DELETE /v1/operator/ca/roots/"+roots.ActiveRootID+"?force", "", 200, "")
		c.Sleep(time.Second)
		if now := connected.Get(leafPath); now == leaf || strings.Count(now, "BEGIN CERTIFICATE") != 1 {
			t.Errorf("the service certificate after the removal: %s", now)
		}
		if !strings.Contains(c.logs(), "a CA root was removed") {
			t.Error("the connected agent did not renew its certificate")
		}
		c.Heal()
		cutOff.PutWithRetry("a", "3")
		if !strings.Contains(c.logs(), "a server does not trust its CA") {
			t.Error("the server accepted the certificate from the removed root")
		}
		o.WaitStable()
	})
}
