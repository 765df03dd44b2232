package schema

import (
	"bytes"
	"encoding/hex"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"testing"
	"time"

	"lictor/catalog"
	"lictor/catalog/clusterreg"
	"lictor/catalog/preparedquery"
	"lictor/catalog/timeline"
	"lictor/internal/enrollment"
	"lictor/internal/federationstate"
	"lictor/internal/mesh/ca"
	"lictor/internal/mesh/configentry"
	"lictor/internal/peering"
	"lictor/internal/session"
	"lictor/internal/state"
	"lictor/internal/txn"
	"lictor/kv/history"
	"lictor/raftstore"
)

var update = flag.Bool("update", false, "write missing golden files")

// clearAddedFields zeroes the omitempty fields that a command gained after its first golden file was released.
// It reports whether there are any.
func clearAddedFields(cmd state.Command) bool {
	switch c := cmd.(type) {
	case *session.Create:
		c.Session.NullNodeChecks = false
	case *txn.Apply:
		c.Ops[0].Session.Session.NullNodeChecks = false
	case *clusterreg.Register:
		c.TagsFrom, c.Takeover, c.Digest = "", nil, ""
	case *ca.Initialize:
		c.Authority.Credentials = ""
	case *ca.Reconfigure:
		c.Settings.Provider = ""
	case *ca.SetIssuer:
		c.Settings.Provider = ""
	case *enrollment.Change:
		c.Hosts[0].NodeID, c.Hosts[0].Left, c.JoinTokens[0].ReuseNames = "", false, false
	case *timeline.Prune:
		c.Through = 0
	case *preparedquery.Set:
		c.Conditions = false
	case *history.Enable:
		c.Setting.Usage = nil
	case *history.Rollback:
		c.KeepLock = false
	case *history.Restore:
		c.NoQuota, c.Changes[0].Live = false, ""
	case *configentry.Put:
		c.Version = 0
	case *configentry.Delete:
		c.Version = 0
	case *configentry.Copy:
		c.Version = 0
	case *configentry.ChangeIntention:
		c.Version = 0
	default:
		return false
	}
	return true
}

// clearClusterAgent zeroes the fields of sessions on cluster registrations, and reports whether a command has any.
func clearClusterAgent(cmd state.Command) bool {
	switch c := cmd.(type) {
	case *session.Create:
		c.Session.Agent, c.ClusterChecks = "", false
	case *txn.Apply:
		c.Ops[0].Session.Session.Agent = ""
	default:
		return false
	}
	return true
}

// clearPeerMesh zeroes the fields of mesh traffic between peers, and reports whether a command has any.
func clearPeerMesh(cmd state.Command) bool {
	switch c := cmd.(type) {
	case *peering.Offer:
		c.Mesh = nil
	case *peering.Establish:
		c.Peering.Mesh, c.Peering.Gateways, c.Peering.TokenGateways = false, 0, nil
	case *peering.Import:
		c.Gateways, c.Mesh = 0, nil
	default:
		return false
	}
	return true
}

// clearComputedFields zeroes the fields that only reads have.
func clearComputedFields(cmd state.Command) {
	switch c := cmd.(type) {
	case *peering.Establish:
		c.Peering.PeerMesh = false
	case *clusterreg.Register:
		c.Instance.Connect.PeerMeta = nil
	case *federationstate.Change:
		c.Upserts[0].MeshGateways[0].Service.Connect.PeerMeta = nil
	case *catalog.Register, *txn.Apply:
		instanceOf(c).Connect.PeerMeta = nil
	}
}

// instanceOf returns the service instance in a filled command, or nil.
func instanceOf(cmd state.Command) *catalog.Instance {
	switch c := cmd.(type) {
	case *catalog.Register:
		return c.Service
	case *txn.Apply:
		return &c.Ops[0].Service.Service
	}
	return nil
}

// checksOf returns the checks in a filled command.
func checksOf(cmd state.Command) []*catalog.Check {
	switch c := cmd.(type) {
	case *catalog.Register:
		return []*catalog.Check{c.Check, c.Checks[0]}
	case *txn.Apply:
		return []*catalog.Check{&c.Ops[0].Check.Check}
	}
	return nil
}

// Servers of different versions share a log, so every command has a golden file with all its fields set.
func TestEncodingOfCommands(t *testing.T) {
	ids := map[byte]bool{}
	for _, kind := range commands {
		if ids[kind.ID] {
			t.Errorf("two commands have the ID %d", kind.ID)
		}
		ids[kind.ID] = true
		original, extended := kind.New(), kind.New()
		fill(reflect.ValueOf(original).Elem())
		fill(reflect.ValueOf(extended).Elem())
		clearComputedFields(original)
		clearComputedFields(extended)
		if clearPeerMesh(original) {
			checkGolden(t, fmt.Sprintf("testdata/peer-mesh-%03d-", kind.ID), extended)
		}
		if clearClusterAgent(original) {
			checkGolden(t, fmt.Sprintf("testdata/cluster-session-%03d-", kind.ID), extended)
			clearClusterAgent(extended)
		}
		if checksOf(extended) != nil {
			checkGolden(t, fmt.Sprintf("testdata/thresholds-%03d-", kind.ID), extended)
			for _, c := range append(checksOf(original), checksOf(extended)...) {
				c.Definition.DropThresholds()
			}
			checkGolden(t, fmt.Sprintf("testdata/session-checks-%03d-", kind.ID), extended)
			for _, c := range append(checksOf(original), checksOf(extended)...) {
				c.Definition.SessionName = ""
			}
		}
		if instanceOf(extended) != nil {
			checkGolden(t, fmt.Sprintf("testdata/ports-%03d-", kind.ID), extended)
			instanceOf(original).Ports, instanceOf(extended).Ports = nil, nil
			checkGolden(t, fmt.Sprintf("testdata/proxy-%03d-", kind.ID), extended)
			for _, p := range []*catalog.Proxy{&instanceOf(original).Proxy, &instanceOf(extended).Proxy} {
				p.MutualTLSMode, p.AccessLogs, p.EnvoyExtensions, p.Upstreams[0].CentrallyConfigured = "", nil, nil, false
			}
		}
		if change, ok := extended.(*enrollment.Change); ok {
			checkGolden(t, fmt.Sprintf("testdata/federation-%03d-", kind.ID), extended)
			for _, c := range []*enrollment.Change{change, original.(*enrollment.Change)} {
				c.DeleteACLTokens, c.Cluster.Federation, c.JoinTokens[0].Datacenter = nil, nil, ""
			}
		}
		if rollback, ok := extended.(*history.Rollback); ok {
			checkGolden(t, fmt.Sprintf("testdata/no-quota-%03d-", kind.ID), extended)
			original.(*history.Rollback).NoQuota, rollback.NoQuota = false, false
		}
		if clearAddedFields(original) {
			checkGolden(t, fmt.Sprintf("testdata/extended-%03d-", kind.ID), extended)
		}
		checkGolden(t, fmt.Sprintf("testdata/%03d-", kind.ID), original)
	}
}

// checkGolden compares a command with the one golden file that has a prefix. It never overwrites a file.
func checkGolden(t *testing.T, prefix string, cmd state.Command) {
	t.Helper()
	c := raftstore.NewCodec(commands)
	entry, err := c.Encode(cmd)
	if err != nil {
		t.Fatal(err)
	}
	names, err := filepath.Glob(prefix + "*.hex")
	if len(names) == 0 && *update {
		names = []string{prefix + reflect.TypeOf(cmd).Elem().String() + ".hex"}
		err = os.WriteFile(names[0], []byte(hex.EncodeToString(entry)+"\n"), 0o600)
	}
	if err != nil || len(names) != 1 {
		t.Fatalf("%T needs one golden file (-update creates it): found %v, %v", cmd, names, err)
	}
	if golden, err := os.ReadFile(names[0]); err != nil || string(bytes.TrimSpace(golden)) != hex.EncodeToString(entry) {
		t.Errorf("%T is encoded differently than in %s: %v", cmd, names[0], err)
	}
	if _, decoded, err := c.Decode(entry); err != nil || !reflect.DeepEqual(decoded, cmd) {
		t.Errorf("%T does not round-trip: %+v, %v", cmd, decoded, err)
	}
}

// fill sets every field to a nonzero value, and gives maps and slices one element.
func fill(v reflect.Value) {
	switch v.Kind() {
	case reflect.String:
		v.SetString("text")
	case reflect.Bool:
		v.SetBool(true)
	case reflect.Int, reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64:
		v.SetInt(7)
	case reflect.Uint, reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64:
		v.SetUint(7)
	case reflect.Float32, reflect.Float64:
		v.SetFloat(1.5)
	case reflect.Interface:
		v.Set(reflect.ValueOf("any"))
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fill(v.Elem())
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		fill(v.Index(0))
	case reflect.Map:
		key, element := reflect.New(v.Type().Key()).Elem(), reflect.New(v.Type().Elem()).Elem()
		fill(key)
		fill(element)
		v.Set(reflect.MakeMap(v.Type()))
		v.SetMapIndex(key, element)
	case reflect.Struct:
		if v.Type() == reflect.TypeFor[time.Time]() {
			v.Set(reflect.ValueOf(time.Unix(1700000000, 0).UTC()))
			return
		}
		for i := range v.NumField() {
			if v.Field(i).CanSet() {
				fill(v.Field(i))
			}
		}
	}
}

func FuzzDecode(f *testing.F) {
	c := raftstore.NewCodec(commands)
	for _, kind := range commands {
		cmd := kind.New()
		fill(reflect.ValueOf(cmd).Elem())
		entry, err := c.Encode(cmd)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(entry)
	}
	f.Fuzz(func(t *testing.T, entry []byte) { c.Decode(entry) })
}

// Encrypted log entries begin with the byte 0xc1, so no command may have that ID.
func TestCommandIDsAvoidEncryptionMarker(t *testing.T) {
	for _, c := range commands {
		if c.ID == 0xc1 {
			t.Errorf("the ID of %s is the first byte of an encrypted entry", c.Name)
		}
	}
}
