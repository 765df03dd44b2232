package consulexport

import (
	"bytes"
	"errors"
	"fmt"
	"io"

	"github.com/tinylib/msgp/msgp"

	"lictor/catalog"
	"lictor/catalog/coordinate"
	"lictor/catalog/preparedquery"
	aclstore "lictor/internal/acl/store"
	"lictor/internal/federationstate"
	"lictor/internal/mesh/ca"
	"lictor/internal/mesh/configentry"
	"lictor/internal/rpc"
	"lictor/internal/session"
	"lictor/internal/snapshot/consulsnap"
	"lictor/kv"
	"lictor/raftstore/autopilot"
)

// A source holds the rows of a Lictor snapshot, except for KV data.
type source struct {
	index uint64 // Raft index of the snapshot

	nodes       []*catalog.Node
	services    []*catalog.Instance
	checks      []*catalog.Check
	virtualIPs  []*catalog.VirtualIP
	freeIPs     []*catalog.FreeVirtualIP
	coordinates []*coordinate.Entry
	sessions    []*session.Session
	queries     []*preparedquery.Query
	entries     []*configentry.Entry
	federation  []*federationstate.State
	autopilot   *autopilot.Config

	tokens       []*aclstore.Token
	policies     []*aclstore.Policy
	roles        []*aclstore.Role
	authMethods  []*aclstore.AuthMethod
	bindingRules []*aclstore.BindingRule
	bootstrap    *aclstore.BootstrapState

	roots     []*ca.Root
	authority *ca.Authority
	caConfig  *ca.Settings
}

// A rowHandler consumes one encoded row of a Lictor table.
type rowHandler func(raw []byte) error

// handlers returns the handler of every table. KV data goes straight to out.
func (s *source) handlers(out *encoder) map[string]rowHandler {
	internal := func([]byte) error { return nil }
	return map[string]rowHandler{
		"kvs": visit(func(e *kv.Entry) { out.row(consulsnap.KVS, out.fields(e)) }),
		"tombstones": visit(func(t *kv.Tombstone) {
			out.row(consulsnap.Tombstone, fields{"Key": t.Key, "ModifyIndex": t.Index})
		}),
		"nodes":                collect(&s.nodes),
		"services":             collect(&s.services),
		"checks":               collect(&s.checks),
		"virtual-ips":          visit(s.addVirtualIP),
		"free-virtual-ips":     collect(&s.freeIPs),
		"coordinates":          collect(&s.coordinates),
		"sessions":             collect(&s.sessions),
		"prepared-queries":     collect(&s.queries),
		"config-entries":       collect(&s.entries),
		"federation-states":    collect(&s.federation),
		"autopilot-config":     single(&s.autopilot),
		"acl-tokens":           collect(&s.tokens),
		"acl-policies":         collect(&s.policies),
		"acl-roles":            collect(&s.roles),
		"acl-auth-methods":     collect(&s.authMethods),
		"acl-binding-rules":    collect(&s.bindingRules),
		"acl-begun":            single(&s.bootstrap),
		"connect-ca-roots":     collect(&s.roots),
		"connect-ca-authority": single(&s.authority),
		"connect-ca-settings":  single(&s.caConfig),
		"kv-replication":       func([]byte) error { out.omitted["KV replication checkpoints"]++; return nil },
		"kv-history":           func([]byte) error { out.omitted["KV history revisions"]++; return nil },
		"kv-history-settings":  func([]byte) error { out.omitted["KV history settings"]++; return nil },
		"peerings":             func([]byte) error { out.omitted["Cluster peerings"]++; return nil },
		"peer-services":        func([]byte) error { out.omitted["Service instances imported from peers"]++; return nil },
		"maintenance-requests": func([]byte) error { out.omitted["Maintenance requests that agents have not adopted"]++; return nil },
		"cluster-digests":      func([]byte) error { return nil },
		"cluster-checks":       func([]byte) error { out.omitted["Check definitions of cluster registrations"]++; return nil },
		"quotas":               func([]byte) error { out.omitted["Quotas"]++; return nil },
		"connect-ca-root-use":  internal,
		"replication-origins":  internal,
		"quota-keys":           internal,
		"quota-instances":      internal,
		"peering-secrets":      internal,
		"peering-identity":     internal,
		"peering-routes":       internal,
		"peer-meshes":          internal,
		"peer-mesh-services":   internal,
		"kv-history-usage":     internal,
		"server-features":      internal,
		"finalized-releases":   internal,
		"required-releases":    internal,
		"forgotten-tombstones": internal,
		"backup":               internal,
		"cluster":              internal,
		"index":                internal,

		"health-history":        internal,
		"health-history-status": internal,
		"health-history-groups": internal,
		"health-history-series": internal,

		"enrollment":          func([]byte) error { out.omitted["Agent CA of enrollment"]++; return nil },
		"enrollment-hosts":    func([]byte) error { out.omitted["Enrolled hosts"]++; return nil },
		"enrollment-tokens":   func([]byte) error { out.omitted["Join tokens"]++; return nil },
		"enrollment-removals": internal,
	}
}

// addVirtualIP frees the address of an imported service. Consul would take it for that of the local service with the same name.
func (s *source) addVirtualIP(v *catalog.VirtualIP) {
	if v.Peer == "" {
		s.virtualIPs = append(s.virtualIPs, v)
	} else {
		s.freeIPs = append(s.freeIPs, &catalog.FreeVirtualIP{Number: v.Number})
	}
}

func visit[T any](use func(*T)) rowHandler {
	return func(raw []byte) error {
		row := new(T)
		if err := rpc.Decode(raw, row); err != nil {
			return err
		}
		use(row)
		return nil
	}
}

func collect[T any](into *[]*T) rowHandler { return visit(func(row *T) { *into = append(*into, row) }) }

func single[T any](into **T) rowHandler { return visit(func(row *T) { *into = row }) }

// read consumes a state file in the format of package state.
func (s *source) read(state io.Reader, out *encoder) error {
	in := msgp.NewReaderSize(state, 256<<10)
	in.SetMaxStringLength(1 << 10) // of table names
	if magic, err := in.ReadString(); err != nil || magic != "lictor-state" {
		return errors.New("missing Lictor snapshot header")
	}
	if version, err := in.ReadUint(); err != nil || version != 1 {
		return fmt.Errorf("unsupported snapshot version %d: send the request to a server", version)
	}
	handlers := s.handlers(out)
	var raw bytes.Buffer
	for out.err == nil {
		table, err := in.ReadString()
		if err != nil || table == "" {
			return err
		}
		handle := handlers[table]
		if handle == nil {
			return fmt.Errorf("unknown table %q: send the request to an agent that is as new as the servers", table)
		}
		raw.Reset()
		if _, err = in.CopyNext(&raw); err == nil {
			err = handle(raw.Bytes())
		}
		if err != nil {
			return fmt.Errorf("table %s: %w", table, err)
		}
	}
	return out.err
}
