package snapshot

import (
	"bufio"
	"cmp"
	"encoding/json"
	"errors"
	"io"
	"os"
	"path/filepath"

	"github.com/tinylib/msgp/msgp"

	"lictor/internal/enrollment"
	"lictor/internal/foundation/atrest"
	"lictor/internal/rpc"
	"lictor/internal/snapshot"
	"lictor/internal/snapshot/consulsnap"
)

// readSnapshot reads a snapshot archive, or a state.bin and the adjacent meta.json from a server's data directory.
func readSnapshot(from io.Reader, read func(state io.Reader) error) (meta snapshot.Meta, err error) {
	file, ok := from.(*os.File)
	if !ok || filepath.Base(file.Name()) != "state.bin" {
		return snapshot.Read(from, read)
	}
	text, err := os.ReadFile(filepath.Join(filepath.Dir(file.Name()), "meta.json"))
	if err == nil {
		err = json.Unmarshal(text, &meta)
	}
	if err != nil {
		return meta, err
	}
	return meta, read(file)
}

// record is one record of a snapshot. Only KV entries have a key.
type record struct {
	kind string // Consul's name for the record type, if it has one
	key  string
	size int // bytes
	// value decodes the record for JSON output.
	value func() (any, error)
}

// kinds maps table names to Consul's record type names.
var kinds = map[string]string{"kvs": "KVS", "index": "Index", "nodes": "Register", "services": "Register", "checks": "Register",
	"tombstones": "Tombstone", "sessions": "Session", "coordinates": "CoordinateBatchUpdate", "config-entries": "ConfigEntry",
	"autopilot-config": "Autopilot", "connect-ca-roots": "ConnectCA", "connect-ca-authority": "ConnectCAProviderState",
	"virtual-ips": "ServiceVirtualIP", "free-virtual-ips": "FreeVirtualIP", "maintenance-requests": "MaintenanceRequest",
	"cluster-checks": "ClusterCheck", "cluster-digests": "ClusterDigest", "quotas": "Quota", "quota-keys": "QuotaUsage", "quota-instances": "QuotaUsage",
	"peerings": "Peering", "peering-secrets": "PeeringSecrets", "peering-identity": "PeeringIdentity", "peer-services": "PeerService",
	"peer-meshes": "PeerMesh", "peer-mesh-services": "PeerMeshService", "peering-routes": "PeeringRoute",
	"health-history": "HealthHistory", "health-history-status": "HealthHistoryStatus", "health-history-groups": "HealthHistoryGroup", "health-history-series": "HealthHistorySeries",
	"kv-history": "KVHistory", "kv-history-settings": "KVHistorySetting", "kv-history-usage": "KVHistoryUsage", "server-features": "ServerFeature",
	"enrollment": "Enrollment", "enrollment-hosts": "EnrolledHost", "enrollment-tokens": "JoinToken", "enrollment-removals": "HostRemoval",
	"finalized-releases": "FinalizedRelease", "required-releases": "RequiredRelease"}

// readRecords visits each record of a Lictor or Consul state file.
func readRecords(from io.Reader, visit func(record) error) error {
	buffered := bufio.NewReader(from)
	head, _ := buffered.Peek(32)
	if _, sealed := atrest.StreamKey(head); sealed {
		return errors.New("the snapshot is encrypted at rest: use lictor snapshot save to get a readable copy")
	}
	if consulsnap.HasHeader(head) {
		return readConsulRecords(buffered, visit)
	}
	return snapshot.ReadRows(buffered, func(table string, raw []byte) error {
		r := record{kind: cmp.Or(kinds[table], table), size: len(raw), value: func() (any, error) {
			v, _, err := msgp.ReadIntfBytes(raw)
			return v, err
		}}
		if table == enrollment.Clusters.Name() { // the type's JSON omits the signing keys
			r.value = func() (any, error) {
				c := new(enrollment.Cluster)
				return c, rpc.Decode(raw, c)
			}
		}
		if table == "kvs" {
			if key := msgp.Locate("Key", raw); len(key) > 0 {
				r.key, _, _ = msgp.ReadStringBytes(key)
			}
		}
		return visit(r)
	})
}

func readConsulRecords(from io.Reader, visit func(record) error) error {
	in, err := consulsnap.NewReader(from)
	if err != nil {
		return err
	}
	for {
		saved, err := in.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		r := record{kind: saved.Kind.String(), size: 1 + len(saved.Raw), value: saved.JSON}
		if saved.Kind == consulsnap.KVS {
			fields, err := saved.Fields()
			if err != nil {
				return err
			}
			r.key = fields.String("Key")
		}
		if err := visit(r); err != nil {
			return err
		}
	}
}
