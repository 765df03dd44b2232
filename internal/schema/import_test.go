package schema

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/tinylib/msgp/msgp"

	"lictor/catalog"
	"lictor/internal/acl"
	aclstore "lictor/internal/acl/store"
	"lictor/internal/federationstate"
	"lictor/internal/mesh/ca"
	"lictor/internal/mesh/configentry"
	"lictor/internal/snapshot"
	"lictor/internal/snapshot/consulsnap"
	"lictor/internal/state"
)

type savedFields = map[string]any

type savedRow struct {
	kind  consulsnap.Kind
	value any
}

// importSaved imports rows into an empty state and returns it with the warnings, one per line.
func importSaved(t *testing.T, rows ...savedRow) (*state.Tx, string) {
	t.Helper()
	db, err := state.Open(Tables()...)
	if err != nil {
		t.Fatal(err)
	}
	saved := []byte("\x81\xa9LastIndex\x09")
	for _, row := range rows {
		if saved, err = msgp.AppendIntf(append(saved, byte(row.kind)), row.value); err != nil {
			t.Fatal(err)
		}
	}
	in, err := consulsnap.NewReader(bytes.NewReader(saved))
	if err != nil {
		t.Fatal(err)
	}
	current, tx := db.Read(), db.Write(9)
	report, err := importConsul(tx, current, in)
	if err != nil {
		t.Fatal(err)
	}
	tx.Commit()
	return db.Read(), strings.Join(report.Warnings, "\n")
}

func TestImportNamesSkippedAndChangedRecords(t *testing.T) {
	var rows []savedRow
	for i := range 2 * maxWarnings {
		rows = append(rows, savedRow{consulsnap.Register, savedFields{"Node": fmt.Sprint("n", i), "PeerName": "east"}})
	}
	_, warnings := importSaved(t, append(rows, []savedRow{
		{99, "not a struct"},
		{35, savedFields{"Name": "east", "ID": "hidden"}},
		{consulsnap.ConfigEntry, savedFields{"Kind": "future", "Name": "x"}},
		{consulsnap.ConfigEntry, savedFields{"Kind": "service-defaults", "Name": "web", "Novel": 1, "hidden": savedFields{"Unset": ""}}},
		{consulsnap.AuthMethod, savedFields{"Name": "corp", "Type": "ldap"}},
		{consulsnap.Token, savedFields{"SecretID": "hidden", "Description": "broken", "Type": "client", "Rules": "key {"}},
		{consulsnap.Intention, savedFields{"SourceNS": "team", "SourceName": "a", "DestinationName": "b"}},
	}...)...)
	for _, want := range []string{`node "n0" of peer "east"`, "further warnings about Register", "Unknown(99)", `PeeringWrite "east"`,
		"future/x", "Novel", `"corp"`, `"broken"`, "team/a"} {
		if strings.Count(warnings, want) != 1 {
			t.Errorf("want one warning with %s", want)
		}
	}
	if strings.Contains(warnings, "hidden") {
		t.Errorf("a warning contains a secret or an unset field:\n%s", warnings)
	}
}

func TestImportNamedPorts(t *testing.T) {
	service := savedFields{"ID": "web", "Service": "web", "Ports": []any{savedFields{"Name": "http", "Port": 80, "Default": true}}}
	tx, _ := importSaved(t, savedRow{consulsnap.Register, savedFields{"Node": "n"}},
		savedRow{consulsnap.Register, savedFields{"Node": "n", "Service": service}})
	if i := catalog.FindInstance(tx, "n", "web"); i.Port != 80 || len(i.Ports) != 1 {
		t.Errorf("imported %+v", i)
	}
}

func TestImportOfExternalCAKeepsTrustDomainAndRoot(t *testing.T) {
	const cluster = "f4181031-006b-ef0f-3fc9-75a3a8f0abb2"
	old, err := ca.Generate(cluster, time.Now())
	if err != nil {
		t.Fatal(err)
	}
	tx, warnings := importSaved(t,
		savedRow{consulsnap.ConnectCA, savedFields{"ID": old.Root.ID, "RootCert": old.Root.RootCert, "Active": true}},
		savedRow{consulsnap.CAConfig, savedFields{"ClusterID": cluster, "Provider": "aws-pca"}})
	roots := slices.Collect(ca.RootTable.All(tx))
	if len(roots) != 2 || ca.TrustDomainOf(tx) != cluster+".consul" || !strings.Contains(warnings, `"aws-pca"`) {
		t.Fatalf("%d roots, trust domain %q, warnings %q", len(roots), ca.TrustDomainOf(tx), warnings)
	}
	for _, root := range roots {
		if root.Active == (root.ID == old.Root.ID) {
			t.Errorf("only the new root should be active: %+v", root)
		}
	}
}

func TestImportKeepsVaultAsProvider(t *testing.T) {
	const cluster = "f4181031-006b-ef0f-3fc9-75a3a8f0abb2"
	newCert := func() ca.Root {
		generated, err := ca.Generate(cluster, time.Now())
		if err != nil {
			t.Fatal(err)
		}
		return generated.Root
	}
	root, primary, own := newCert(), newCert(), newCert()
	// A secondary of Consul 1.21 lists the primary's intermediate, then its own bundled with the root.
	rootRow := savedFields{"ID": root.ID, "RootCert": root.RootCert, "Active": true, "SigningKeyID": own.SigningKeyID,
		"IntermediateCerts": []any{primary.RootCert, own.RootCert + root.RootCert}}
	login := func(kind string) savedFields {
		return savedFields{"Type": kind, "Params": savedFields{"role_id": "s3cret"}}
	}
	for _, tc := range []struct {
		config  savedFields
		warning string
	}{
		{savedFields{"Token": "s3cret", "LeafCertTTL": "2h"}, ""},
		{savedFields{"Token": "", "AuthMethod": login("approle")}, ""},
		{savedFields{"AuthMethod": login("aws")}, ca.ErrVaultUnusable.Error()},
		{savedFields{"Token": "s3cret", "LeafCertTTL": "1s"}, "reset to the defaults"},
	} {
		tc.config["Address"], tc.config["IntermediatePKIPath"] = "https://vault.test", "dc2"
		tx, warnings := importSaved(t, savedRow{consulsnap.ConnectCA, rootRow},
			savedRow{consulsnap.CAConfig, savedFields{"ClusterID": cluster, "Provider": "vault", "Config": tc.config}})
		if (tc.warning == "") != (warnings == "") || !strings.Contains(warnings, tc.warning) {
			t.Errorf("%v: warnings %q, want %q", tc.config, warnings, tc.warning)
		}
		issuer, err := ca.ActiveIssuer(tx)
		if err != nil || !strings.HasPrefix(issuer.Intermediate, own.RootCert) || len(slices.Collect(ca.RootTable.All(tx))) != 1 {
			t.Errorf("%v: want the only root and its own intermediate: %v", tc.config, err)
		}
		shown, authority := slices.Collect(ca.SettingsTable.All(tx))[0].Written, slices.Collect(ca.AuthorityTable.All(tx))[0]
		if !strings.Contains(shown, "vault.test") || strings.Contains(shown+warnings, "s3cret") || !strings.Contains(authority.Credentials, "s3cret") {
			t.Errorf("%v: shown %s, stored %+v", tc.config, shown, authority)
		}
	}
}

func TestImportPrefersIntentionInDefaultNamespace(t *testing.T) {
	intention := func(namespace, action string, precedence int) savedRow {
		return savedRow{consulsnap.Intention, savedFields{"SourceNS": namespace, "SourceName": "*", "DestinationName": "db", "Action": action, "Precedence": precedence}}
	}
	tx, warnings := importSaved(t, intention("*", "allow", 7), intention("default", "deny", 8))
	if e := configentry.Find(tx, configentry.ServiceIntentions, "db"); e == nil || strings.Contains(e.Text, "allow") || !strings.Contains(warnings, "*/*") {
		t.Errorf("entry %+v, warnings %q", e, warnings)
	}
}

func TestImportNamesMergedIntentionDestinations(t *testing.T) {
	_, warnings := importSaved(t,
		savedRow{consulsnap.Intention, savedFields{"SourceName": "a", "DestinationName": "db", "Action": "allow"}},
		savedRow{consulsnap.Intention, savedFields{"SourceName": "b", "DestinationName": "DB", "Action": "deny"}})
	if !strings.Contains(warnings, "differs only in case") {
		t.Errorf("warnings %q", warnings)
	}
}

func TestImportKeepsBootstrapIndexAndGeneratesOIDCKey(t *testing.T) {
	tx, _ := importSaved(t,
		savedRow{consulsnap.Index, savedFields{"Key": "acl-token-bootstrap", "Value": 5}},
		savedRow{consulsnap.AuthMethod, savedFields{"Name": "sso", "Type": "oidc"}})
	if got := aclstore.BootstrapIndex(tx); got != 5 {
		t.Errorf("bootstrap index %d, want 5", got)
	}
	if len(aclstore.AuthMethods.Get(tx, "sso").LoginKey) == 0 {
		t.Error("the OIDC method has no login key")
	}
}

func TestImportTranslatesLegacyTokens(t *testing.T) {
	const rules = `key "a/" { policy = "write" } key "a/private" { policy = "deny" } key_prefix "b" { policy = "write" }
		service "web" { policy = "read" intentions = "write" } operator = "write" acl = "write"`
	tx, _ := importSaved(t,
		savedRow{consulsnap.Token, savedFields{"SecretID": "root", "Type": "management"}},
		savedRow{consulsnap.Token, savedFields{"SecretID": "one", "Type": "client", "Rules": rules}},
		savedRow{consulsnap.Token, savedFields{"SecretID": "anonymous", "Type": "client", "Rules": rules}},
		savedRow{consulsnap.Policy, savedFields{"ID": "00000000-0000-0000-0000-000000000001", "Name": "global-management"}})
	resolver := &aclstore.Resolver{Datacenter: "dc1"}
	for _, c := range []struct {
		secret   string
		resource acl.Resource
		name     string
		want     bool
	}{
		{"root", acl.ACL, "", true},
		{"", acl.Key, "a/x", true},
		{"one", acl.Key, "a/x", true},
		{"one", acl.Key, "a/private/x", false},
		{"one", acl.Key, "b", false},
		{"one", acl.Service, "web-1", false},
		{"one", acl.Intention, "web-1", true},
		{"one", acl.Operator, "", true},
		{"one", acl.ACL, "", false},
	} {
		az, _, err := resolver.Within(tx, c.secret)
		if err != nil || az.Allow(c.resource, c.name, acl.Write) != c.want {
			t.Errorf("write access should be %+v: %v", c, err)
		}
	}
}

func TestImportDoesNotWarnOfFederationStates(t *testing.T) {
	federation := func(datacenter string, gateways any) savedRow {
		return savedRow{consulsnap.FederationState, savedFields{"State": savedFields{"Datacenter": datacenter, "MeshGateways": gateways}}}
	}
	_, warnings := importSaved(t, federation("dc1", nil), federation("dc2", []any{savedFields{}}))
	if warnings != "" {
		t.Errorf("warnings %q", warnings)
	}
}

func TestImportDropsInvalidFederationState(t *testing.T) {
	db, err := state.Open(Tables()...)
	if err != nil {
		t.Fatal(err)
	}
	tx := db.Write(9)
	for name, saved := range map[string]consulsnap.Fields{
		"no state":      nil,
		"datacenter":    {"Datacenter": "*"},
		"timestamp":     {"Datacenter": "dc2", "UpdatedAt": "x"},
		"empty gateway": {"Datacenter": "dc2", "MeshGateways": []any{consulsnap.Fields{}}},
	} {
		err := federationstate.Import(tx, consulsnap.Fields{"State": saved})
		if states, _ := federationstate.All(tx); !errors.Is(err, consulsnap.ErrChanged) || len(states) > 0 {
			t.Errorf("%s: got %v and %d states, want a warning and none", name, err, len(states))
		}
	}
}

func savedIndex(key string, value int) savedRow {
	return savedRow{consulsnap.Index, savedFields{"Key": key, "Value": value}}
}

func wantIndexes(t *testing.T, tx *state.Tx, want map[string]uint64) {
	t.Helper()
	for name, index := range want {
		if got := tx.Changed(name); got != index {
			t.Errorf("%s has index %d, want %d", name, got, index)
		}
	}
}

// A client that missed the last deletion must still wake.
func TestImportKeepsIndexesOfEmptyTables(t *testing.T) {
	tx, _ := importSaved(t, savedIndex("kvs", 2), savedIndex("sessions", 3), savedIndex("config-entries", 4), savedIndex("connect-intentions", 5),
		savedIndex("checks", 7), savedIndex("peer.~:checks", 6))
	wantIndexes(t, tx, map[string]uint64{"kvs": 2, "sessions": 3, "config-entries/service-defaults": 4, "config-entries/service-intentions": 5,
		"config-entries": 5, "checks": 6, "prepared-queries": 0})
}

func TestImportRaisesIndexesOfAlteredData(t *testing.T) {
	tx, _ := importSaved(t, savedIndex("config-entries", 9), savedIndex("acl-auth-methods", 3), savedIndex("kvs", 2),
		savedRow{consulsnap.ConfigEntry, savedFields{"Kind": "service-resolver", "Name": "web", "Novel": 1}},
		savedRow{consulsnap.AuthMethod, savedFields{"Name": "corp", "Type": "ldap"}})
	wantIndexes(t, tx, map[string]uint64{"config-entries/service-resolver": 10, "acl-auth-methods": 10, "config-entries/service-defaults": 9, "kvs": 2})
}

// TestImportKeepsConsulIndexes fails for an index that a domain adds or renames without a value from the snapshot.
func TestImportKeepsConsulIndexes(t *testing.T) {
	archive, err := os.Open("../snapshot/consulexport/testdata/consul-1.21-rich.snap")
	if err != nil {
		t.Fatal(err)
	}
	defer archive.Close()
	db, err := state.Open(Tables()...)
	if err != nil {
		t.Fatal(err)
	}
	const snapshotIndex = 1000
	current, tx := db.Read(), db.Write(snapshotIndex)
	defer tx.Abort()
	if _, err := snapshot.Read(archive, func(content io.Reader) error {
		in, err := consulsnap.NewReader(content)
		if err == nil {
			_, err = importConsul(tx, current, in)
		}
		return err
	}); err != nil {
		t.Fatal(err)
	}
	noBlockingQuery := []string{"acl-begun", "autopilot-config", "connect-ca-authority", "connect-ca-settings", "free-virtual-ips", "server-features"}
	for name := range tx.Touched() {
		if tx.Changed(name) >= snapshotIndex && !slices.Contains(noBlockingQuery, name) && !strings.HasPrefix(name, "imported") {
			t.Errorf("%s did not get its index from Consul", name)
		}
	}
}

func TestImportSessionCheck(t *testing.T) {
	check := savedFields{"Node": "n", "CheckID": "alive", "Type": "session", "Definition": savedFields{"SessionName": "monitor"}}
	tx, _ := importSaved(t, savedRow{consulsnap.Register, savedFields{"Node": "n"}},
		savedRow{consulsnap.Register, savedFields{"Node": "n", "Check": check}})
	if len(catalog.SessionChecks(tx, "n", "monitor")) != 1 {
		t.Errorf("the check is incomplete: %+v", catalog.FindCheck(tx, "n", "alive"))
	}
}
