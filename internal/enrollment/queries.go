package enrollment

import (
	"cmp"
	"context"
	"net"
	"slices"
	"strconv"

	"lictor/internal/acl"
	"lictor/internal/foundation/pki"
	"lictor/internal/state"
	"lictor/internal/state/scan"
)

//go:generate go tool msgp -o queries_gen.go -tests=false -io=false

// Status describes an enrolled cluster.
type Status struct {
	Datacenter          string
	Domain              string
	CertificateLifetime string   // a duration
	ServerNames         []string `json:",omitempty" msg:"ServerNames,allownil"` // DNS names in every server's certificate
	Domains             []string `json:",omitempty" msg:"Domains,allownil"`     // the active CA's name constraint
	CAHash              string   // SHA-256 of the active CA's public key
	CANotAfter          acl.Timestamp
	Rotation            string `json:",omitempty"` // the last step of an unfinished CA rotation: `trust` or `switch`
	Voters              int
	Hosts               []HostStatus `msg:"Hosts,allownil"`
	Unenrolled          []string     `json:",omitempty" msg:"Unenrolled,allownil"`          // members that have not enrolled
	Blocked             []string     `json:",omitempty" msg:"Blocked,allownil"`             // names of removed hosts
	IncompleteRemovals  []string     `json:",omitempty" msg:"IncompleteRemovals,omitempty"` // members whose removal has to be repeated

	Primary      string             `json:",omitempty" msg:"Primary,omitempty"` // the primary datacenter; this and the following fields need a federation
	Datacenters  []DatacenterStatus `json:",omitempty" msg:"Datacenters,omitempty"`
	SyncError    string             `json:",omitempty" msg:"SyncError,omitempty"`    // why this secondary fails to fetch the CA and the WAN keys
	NeedsRestart bool               `json:",omitempty" msg:"NeedsRestart,omitempty"` // the leader started before the primary changed
}

// A HostStatus is a host with its state in gossip.
type HostStatus struct {
	Host
	Status  string // `alive`, `failed`, `left`, or `absent` if it is not a member
	Current bool   // it has received the last step of the CA rotation

	UnverifiedAddress string `json:",omitempty" msg:"UnverifiedAddress,omitempty"` // its advertised address, if its certificate lacks that
}

// A TargetGroup is an agent in the format of Prometheus's HTTP service discovery.
type TargetGroup struct {
	Targets []string          `json:"targets" msg:"Targets,allownil"`
	Labels  map[string]string `json:"labels" msg:"Labels,allownil"`
}

// ReadRoots serves RootsQuery.
func ReadRoots(tx *state.Tx, _ acl.Authorizer, _ *struct{}) (Roots, uint64, error) {
	roots := Roots{Roots: []string{}}
	if a := AuthorityOf(tx); a != nil {
		roots = Roots{Roots: a.Roots(), Revision: a.Revision()}
	}
	evicted, index := evictedFingerprints(tx)
	roots.Evicted = evicted
	return roots, max(index, tx.Unwatched().Changed(Clusters.Name())), nil
}

// Status serves StatusMethod. It requires operator:read, and lists the nodes for which the token has node:read.
func (s *Service) Status(ctx context.Context, az acl.Authorizer, _ *struct{}) (Status, error) {
	if err := acl.Require(az, acl.Operator, "", acl.Read); err != nil {
		return Status{}, err
	}
	_, c, err := s.read(ctx)
	if err != nil {
		return Status{}, err
	}
	a := &c.Authority
	root, err := pki.ParseCertificate(a.Active.Cert)
	if err != nil {
		return Status{}, err
	}
	hidden := func(node string) bool { return !az.Allow(acl.Node, node, acl.Read) }
	revision, voters := a.Revision(), s.cfg.Voters()
	status, err := scan.Value(ctx, s.cfg.Log.DB(), az, func(tx *state.Tx) (Status, error) {
		status := Status{Datacenter: a.Settings.Datacenter, Domain: a.Settings.Domain, CertificateLifetime: a.Settings.Lifetime.String(),
			ServerNames: a.Settings.ServerNames, Domains: root.PermittedDNSDomains, CAHash: CAHash(root), CANotAfter: acl.TimestampOf(root.NotAfter),
			Rotation: a.step(), Voters: voters, Hosts: []HostStatus{}}
		for h := range Hosts.All(tx) {
			if !hidden(h.Node) {
				status.Hosts = append(status.Hosts, s.hostStatus(h, revision))
			}
		}
		status.Unenrolled, status.Blocked = slices.DeleteFunc(s.unenrolled(tx), hidden), slices.DeleteFunc(blockedNames(tx), hidden)
		status.IncompleteRemovals = slices.DeleteFunc(s.incompleteRemovals(tx), hidden)
		return status, nil
	})
	s.describeFederation(c, &status)
	return status, err
}

func (s *Service) hostStatus(h *Host, revision string) HostStatus {
	status := HostStatus{Host: h.redacted(), Status: "absent", Current: h.Revision == revision}
	if m := s.member(h.Node); m != nil {
		status.Status = m.Status.String()
		if isAlive(m) && h.HTTPSPort != 0 && !slices.ContainsFunc(addressesOf(h, nil), net.IP(m.Addr.AsSlice()).Equal) {
			status.UnverifiedAddress = m.Addr.String()
		}
	}
	return status
}

// redacted returns a copy for a response.
func (h Host) redacted() Host {
	h.TokenHash = ""
	return h
}

func blockedNames(tx *state.Tx) (names []string) {
	for r := range Removals.Prefix(tx, "node", "") {
		if r.Blocked {
			names = append(names, r.Node)
		}
	}
	return slices.Compact(names)
}

// unenrolled returns the members that have neither enrolled, nor left, nor been removed.
func (s *Service) unenrolled(tx *state.Tx) (names []string) {
	for _, m := range s.cfg.LAN.Members() {
		if !hasDeparted(&m) && FindHost(tx, m.Name) == nil && !mayBeRemoved(tx, &m) {
			names = append(names, m.Name)
		}
	}
	slices.Sort(names)
	return names
}

// Targets serves TargetsMethod. It lists the hosts for which the token has agent:read, and fails if there are none, because an
// empty list would silence all alerts. Failed members are listed, and so are servers until they are removed.
func (s *Service) Targets(ctx context.Context, az acl.Authorizer, _ *struct{}) ([]TargetGroup, error) {
	denial := acl.Require(az, acl.Agent, "", acl.Read)
	if _, _, err := s.read(ctx); err != nil {
		return nil, cmp.Or(denial, err)
	}
	return scan.Value(ctx, s.cfg.Log.DB(), az, func(tx *state.Tx) ([]TargetGroup, error) {
		groups := []TargetGroup{}
		for h := range Hosts.All(tx) {
			if target := s.targetOf(h); target != "" && az.Allow(acl.Agent, h.Node, acl.Read) {
				groups = append(groups, TargetGroup{[]string{target}, map[string]string{"dc": s.cfg.Datacenter, "node": h.Node, "role": h.Role}})
			}
		}
		if len(groups) == 0 {
			return groups, denial
		}
		return groups, nil
	})
}

// targetOf returns the HTTPS address of a host that should be running, or "".
func (s *Service) targetOf(h *Host) string {
	m, address := s.member(h.Node), h.Address
	if m != nil {
		address = m.Addr.String()
	}
	if h.HTTPSPort == 0 || address == "" || (h.Role == RoleClient && hasDeparted(m)) {
		return ""
	}
	return net.JoinHostPort(address, strconv.Itoa(h.HTTPSPort))
}
