//go:build e2e

package upgrade

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/tinylib/msgp/msgp"

	"lictor/internal/test/kit/proccluster"
)

// releasedTables lists every table of the first release.
var releasedTables = []string{
	"acl-auth-methods", "acl-begun", "acl-binding-rules", "acl-policies", "acl-roles", "acl-tokens", "autopilot-config", "backup",
	"checks", "cluster", "config-entries", "connect-ca-authority", "connect-ca-roots", "connect-ca-settings", "coordinates",
	"forgotten-tombstones", "free-virtual-ips", "index", "kv-replication", "kvs", "nodes", "prepared-queries", "services",
	"sessions", "tombstones", "virtual-ips",
}

// featureTables lists the tables that 0.2.0 added.
var featureTables = []string{
	"kv-history", "kv-history-settings", "kv-history-usage", "peer-services", "peering-identity", "peering-secrets", "peerings", "server-features",
}

// tablesOf030 lists the tables that 0.3.0 added, except maintenance-requests, whose rows last only until an agent adopts them.
var tablesOf030 = []string{
	"cluster-checks", "finalized-releases", "health-history", "health-history-groups", "health-history-series", "health-history-status",
	"quota-instances", "quota-keys", "quotas",
}

// tablesOf040 lists the tables that 0.4.0 added.
var tablesOf040 = []string{"cluster-digests", "connect-ca-root-use", "required-releases"}

// tables holds rows by table name. They are decoded without the product's types, so a renamed field shows as a difference.
type tables map[string][]object

func decodeSnapshot(t *testing.T, snapshot []byte) tables {
	t.Helper()
	r := msgp.NewReader(bytes.NewReader(unpack(t, snapshot)["state.bin"]))
	proccluster.Must(t, errors.Join(r.Skip(), r.Skip())) // magic and version
	all := tables{}
	for {
		name, err := r.ReadString()
		proccluster.Must(t, err)
		if name == "" {
			return all
		}
		row := object{}
		proccluster.Must(t, r.ReadMapStrIntf(row))
		all[name] = append(all[name], row)
	}
}

// tables returns this server's own replica of the state.
func (a *agent) tables() tables {
	a.t.Helper()
	return decodeSnapshot(a.t, a.snapshot())
}

// snapshot saves a snapshot. Raft refuses one while a configuration change, such as a new server address, is being applied.
func (a *agent) snapshot() []byte {
	a.t.Helper()
	var r proccluster.Response
	proccluster.Eventually(a.t, "a snapshot is saved", func() (err error) {
		r, err = a.try(rootToken, "GET /v1/snapshot?stale", "")
		if !strings.Contains(r.Body, "wait until the configuration entry") {
			proccluster.Must(a.t, err)
		}
		return err
	})
	return []byte(r.Body)
}

// expectFeature checks that the server has the row that turns a feature on.
func (a *agent) expectFeature(name string) {
	a.t.Helper()
	rows := a.tables()["server-features"]
	if !slices.ContainsFunc(rows, func(row object) bool { return row["Name"] == name }) {
		a.t.Errorf("%s lacks the feature %s in %v", a.Name, name, rows)
	}
}

// complete checks that every table of the release has a row.
func (all tables) complete(r release) error {
	names := releasedTables
	if r.AtLeast("0.2.0") {
		names = slices.Concat(names, featureTables)
	}
	if r.AtLeast("0.3.0") {
		names = slices.Concat(names, tablesOf030)
	}
	if r.AtLeast("0.4.0") {
		names = slices.Concat(names, tablesOf040)
	}
	if r.AtLeast("0.7.0") {
		names = append(names, "replication-origins")
	}
	if r.AtLeast("0.9.0") {
		names = append(names, tablesOf090...)
	}
	for _, name := range names {
		if len(all[name]) == 0 {
			return fmt.Errorf("table %s is empty", name)
		}
	}
	return nil
}

// stable drops the rows that a running cluster changes by itself: the table indexes, the connection states of peerings,
// the catalog entries and health events of the agents, and the totals of the health history.
func (all tables) stable(agents ...string) tables {
	delete(all, "index")
	delete(all, "peerings")
	delete(all, "health-history-status")
	delete(all, "health-history-groups")
	for name, rows := range all {
		all[name] = slices.DeleteFunc(rows, func(row object) bool {
			node, _ := row["Node"].(string)
			return slices.Contains(agents, node)
		})
	}
	return all
}

// withoutMeshCA drops the mesh CA, whose certificates are renewed as a fixture ages.
func (all tables) withoutMeshCA() tables {
	maps.DeleteFunc(all, func(table string, _ []object) bool { return strings.HasPrefix(table, "connect-ca-") })
	return all
}

// withoutRenewals drops the fields that change when an enrolled host renews its certificate.
func (all tables) withoutRenewals() tables {
	for _, host := range all["enrollment-hosts"] {
		for _, field := range []string{"Revision", "NotAfter", "Renewed", "HTTPSPort"} {
			delete(host, field)
		}
	}
	return all
}

// withoutFinalization drops the tables that a finalization writes.
func (all tables) withoutFinalization() tables {
	delete(all, "server-features")
	delete(all, "finalized-releases")
	delete(all, "required-releases")
	return all
}

// compare checks that the tables in want have the same rows in got. New tables and new fields are allowed.
func compare(got, want tables) error {
	var errs []error
	for name, rows := range want {
		if len(got[name]) != len(rows) {
			errs = append(errs, fmt.Errorf("table %s has %d rows, want %d", name, len(got[name]), len(rows)))
			continue
		}
		for i, row := range rows {
			if !includes(got[name][i], row) {
				errs = append(errs, fmt.Errorf("table %s, row %d:\n got %v\nwant %v", name, i, got[name][i], row))
				break
			}
		}
	}
	return errors.Join(errs...)
}

// includes reports whether got equals want, apart from additional fields.
func includes(got, want any) bool {
	switch want := want.(type) {
	case object:
		got, ok := got.(object)
		for field, value := range want {
			ok = ok && includes(got[field], value)
		}
		return ok
	case []any:
		got, ok := got.([]any)
		return ok && slices.EqualFunc(got, want, includes)
	}
	return reflect.DeepEqual(got, want)
}
