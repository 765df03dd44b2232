package consulexport

import (
	"bytes"
	"os"
	"testing"

	"github.com/google/go-cmp/cmp"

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

// The recordings are snapshots of a primary and a secondary datacenter on Consul 1.7.3 with Vault. The primary lists no intermediate.
func TestVaultCARoundTrip(t *testing.T) {
	for _, file := range []string{"consul-1.7-vault.snap", "consul-1.7-vault-secondary.snap"} {
		consul := stateIn(must(os.ReadFile("testdata/" + file)))
		exported, _ := export(t, importState(consul))
		got, want := rowsOf(exported), rowsOf(consul)
		if len(got["ConnectCA"]) != 1 || len(got["ConnectCAProviderState"]) != 0 {
			t.Fatalf("%s: %d roots and %d private keys, want one root", file, len(got["ConnectCA"]), len(got["ConnectCAProviderState"]))
		}
		delete(want["ConnectCAConfig"][0].(fields)["Config"].(fields), "RotationPeriod") // has no effect
		for kind, keys := range map[string][]string{
			"ConnectCA":       {"ID", "Active", "RootCert", "IntermediateCerts", "SigningKeyID", "ExternalTrustDomain"},
			"ConnectCAConfig": {"ClusterID", "Provider", "Config"},
		} {
			for _, key := range keys {
				if diff := cmp.Diff(want[kind][0].(fields)[key], got[kind][0].(fields)[key]); diff != "" {
					t.Errorf("%s: %s.%s: %s", file, kind, key, diff)
				}
			}
		}
	}
}

func TestVaultLoginIsExportedWithCredentials(t *testing.T) {
	settings := &ca.Settings{Provider: ca.VaultProvider,
		Written: `{"Address": "https://vault.test", "leaf_cert_ttl": "2h", "AuthMethod": {"Type": "jwt", "Params": {"role": "ca"}}}`}
	authority := &ca.Authority{Provider: ca.VaultProvider, Credentials: `{"Params": {"jwt": "s3cret"}}`}
	got := must(providerConfig(settings, authority, map[string]int{}))
	want := fields{"Address": "https://vault.test", "LeafCertTTL": "2h",
		"AuthMethod": fields{"Type": "jwt", "MountPath": "", "Params": fields{"role": "ca", "jwt": "s3cret"}}}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Error(diff)
	}
}
