package consulexport

import (
	"bytes"
	"os"
	"testing"

	"lictor/internal/mesh/ca"
)

// The recording is the snapshot of a new secondary datacenter on Consul 1.7.3.
func TestSecondaryCARoundTrip(t *testing.T) {
	consul := stateIn(must(os.ReadFile("testdata/consul-1.7-secondary.snap")))
	imported := importState(consul)
	if !bytes.Contains(imported, []byte(ca.Feature)) {
		t.Error("the import does not require the server feature")
	}
	exported, omitted := export(t, imported)
	rows := rowsOf(exported)
	if len(rows["ConnectCA"]) != 1 {
		t.Errorf("%d roots, want only the primary's; omitted: %v", len(rows["ConnectCA"]), omitted)
	}
	got, want := rows["ConnectCAProviderState"][0].(fields), rowsOf(consul)["ConnectCAProviderState"][0].(fields)
	for _, key := range []string{"PrivateKey", "RootCert", "IntermediateCert"} {
		if got[key] != want[key] || got[key] == "" {
			t.Errorf("%s = %q, want %q", key, got[key], want[key])
		}
	}
	if got["ID"] == providerID("ec", 256, true) {
		t.Error("the key is stored under a primary datacenter's ID")
	}
}
