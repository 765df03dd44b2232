package apidoc

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"time"

	"lictor/internal/foundation/tlsconfig"
)

// trustedCA returns a CA and the configuration that trusts it.
func trustedCA(t *testing.T) (tlsconfig.Pair, string) {
	file := filepath.Join(t.TempDir(), "ca.pem")
	ca, err := tlsconfig.NewCA(tlsconfig.CAOptions{Valid: time.Hour})
	if err == nil {
		err = os.WriteFile(file, append(ca.Cert, ca.Key...), 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	return ca, fmt.Sprintf("\ntls { internal_rpc { ca_file = %q cert_file = %[1]q key_file = %[1]q verify_incoming = true verify_server_hostname = true } }", file)
}

func (c *contract) enrollment() {
	adopt := func(ca tlsconfig.Pair) request {
		return c.request("PUT /v1/operator/cluster/adopt", fmt.Sprintf(`{"CACert": %q, "CAKey": %q}`, ca.Cert, ca.Key))
	}
	other, _ := trustedCA(c.t)
	c.expect(http.StatusBadRequest, adopt(other))
	c.expect(http.StatusOK, adopt(c.ca))
	c.save("joinToken", "ID", c.do("PUT /v1/operator/cluster/token", `{"Role": "server", "MaxUses": 1}`))
	c.get("/v1/operator/cluster", "/v1/operator/cluster/ca", "/v1/operator/cluster/targets", "/v1/operator/cluster/tokens")
	c.do("DELETE /v1/operator/cluster/token/$joinToken")
	c.do("PUT /v1/operator/cluster/rotate-ca", `{"Step": "trust"}`)
	c.do("PUT /v1/operator/cluster/rotate-gossip-key")
	for _, path := range []string{"datacenter/join", "datacenter/retire", "datacenter/promote"} {
		c.expect(http.StatusBadRequest, c.request("PUT /v1/operator/cluster/"+path, "{}"))
	}
	c.expect(http.StatusBadRequest, c.request("PUT /v1/operator/cluster/rotate-wan-key?force"))
	c.expect(http.StatusNotFound, c.request("DELETE /v1/operator/cluster/host/unknown?free"))
	if got := c.send(c.request("DELETE /v1/operator/cluster/host/unknown?force=no")); got.status != http.StatusBadRequest {
		c.t.Errorf("a flag that is no boolean: got %v", got)
	}
}
