package enrollment

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/google/uuid"

	"lictor/gossip"
	"lictor/internal/acl"
	aclstore "lictor/internal/acl/store"
	"lictor/internal/foundation/pki"
	"lictor/internal/rpc"
	"lictor/internal/state"
	"lictor/raftstore"
)

const (
	maxRequestBytes  = 16 << 10
	maxRevisionBytes = 64
	// maxJoinWait is well below an agent's timeout, so that an overloaded leader does not commit only joins that are about to be abandoned.
	maxJoinWait = 3 * time.Second
)

var errRateLimited = rpc.Errorf(rpc.Limited, "too many enrollment requests: try again later")

// Enroll serves EnrollMethod. The request's credentials authorize it; ACLs do not apply.
func (s *Service) Enroll(ctx context.Context, _ acl.Authorizer, r *Request) (*Response, error) {
	attempt := Attempt{Node: fmt.Sprintf("%.128s", r.Node), Source: canonicalIP(rpc.SourceOf(ctx))}
	limiter := s.joins
	if r.isRenewal(s.cfg.Log.DB().ReadUnwatched()) {
		limiter = s.renewals
	}
	if !limiter.Allow(false, attempt.Source) {
		return nil, errRateLimited
	}
	resp, err := s.enroll(ctx, r, &attempt)
	attempt.Err = err
	s.cfg.Audit(attempt)
	if err != nil {
		if s.refusals.Allow(attempt.Source) {
			s.cfg.Logger.Warn("enrollment request failed", "node", attempt.Node, "from", attempt.Source, "error", err)
		}
		return nil, err
	}
	if attempt.Credential != byAgentToken {
		s.cfg.Logger.Info("enrolled host", "node", r.Node, "role", r.Role, "from", attempt.Source, "credential", attempt.Credential)
	}
	return resp, nil
}

func (r *Request) validate(datacenter string) error {
	switch {
	case r.Msgsize() > maxRequestBytes:
		return rpc.Errorf(rpc.Invalid, "the enrollment request is larger than %d bytes", maxRequestBytes)
	case !strings.EqualFold(r.Datacenter, datacenter):
		return rpc.Errorf(rpc.Invalid, "this server is in datacenter %q, not %.64q: join a server of the token's datacenter", datacenter, r.Datacenter)
	case len(r.Revision) > maxRevisionBytes:
		return rpc.Errorf(rpc.Invalid, "the CA revision is longer than %d bytes", maxRevisionBytes)
	case r.HTTPSPort > math.MaxUint16:
		return rpc.Errorf(rpc.Invalid, "the HTTPS port %d is out of range", r.HTTPSPort)
	}
	return cmp.Or(ValidateNode(r.Node), validateRole(r.Role))
}

func (s *Service) enroll(ctx context.Context, r *Request, attempt *Attempt) (resp *Response, err error) {
	if err := r.validate(s.cfg.Datacenter); err != nil {
		return nil, err
	}
	key, err := parseCSR(r.CSR)
	if err != nil {
		return nil, err
	}
	mode, done, err := s.awaitTurn(ctx, r, attempt)
	if err != nil {
		return nil, err
	}
	defer done()
	err = s.write(ctx, mode, func(tx *state.Tx) (*Change, error) {
		a := s.newAdmission(tx, r, attempt.Source)
		h, err := a.admit()
		if attempt.Credential = a.credential; err != nil {
			return nil, err
		}
		signed, notAfter, err := a.cluster.Authority.issue(a.subject(*h), key, s.reservedFrom(tx, h))
		if err != nil {
			return nil, err
		}
		resp = signed
		resp.Confirm = true
		resp.AgentToken, resp.DNSToken = uuid.NewString(), uuid.NewString()
		a.change.ACLTokens = h.ensureTokens(tx, s.cfg.Datacenter, resp)
		h.Revision, h.NotAfter, h.HTTPSPort = resp.Revision, acl.TimestampOf(notAfter), max(r.HTTPSPort, 0)
		if cert, err := pki.ParseCertificate(r.Certificate); err == nil && a.reportsUse() { // the response may be lost or rejected
			h.Revision, h.NotAfter = r.Revision, min(h.NotAfter, acl.TimestampOf(cert.NotAfter))
		}
		if uuid.Validate(r.NodeID) == nil {
			h.NodeID = strings.ToLower(r.NodeID)
		}
		a.change.Hosts, attempt.Accessor = []Host{*h}, h.AgentAccessor
		a.change.Renewal = a.credential == byAgentToken && len(a.change.ACLTokens) == 0 && len(a.change.JoinTokens) == 0
		return &a.change, s.describeCluster(tx, resp)
	})
	return resp, err
}

// awaitTurn refuses a request before it takes any lock, and makes a join wait for earlier joins. Call done after the write.
func (s *Service) awaitTurn(ctx context.Context, r *Request, attempt *Attempt) (mode lockMode, done func(), err error) {
	tx, _, err := s.read(ctx)
	if err != nil {
		return 0, nil, err
	}
	a := s.newAdmission(tx, r, attempt.Source)
	h, err := a.admit()
	if attempt.Credential = a.credential; err != nil {
		return 0, nil, err
	}
	if a.credential == byAgentToken && aclstore.FindToken(tx, h.DNSAccessor) != nil && len(a.change.JoinTokens) == 0 {
		return shared, func() {}, nil
	}
	ctx, cancel := context.WithTimeout(ctx, maxJoinWait)
	defer cancel()
	if s.joining.Lock(ctx) != nil {
		return 0, nil, errRateLimited
	}
	return exclusive, s.joining.Unlock, nil
}

// ensureTokens puts the secrets of the host's tokens into resp. It returns those that have to be created, with resp's secrets.
func (h *Host) ensureTokens(tx *state.Tx, datacenter string, resp *Response) (created []aclstore.Token) {
	ensure := func(kind string, accessor, secret *string, grants aclstore.Grants) {
		t := aclstore.FindToken(tx, *accessor)
		if t == nil {
			t = new(aclstore.NewLocalToken(*secret, fmt.Sprintf("Enrollment: %s token of %s", kind, h.Node), grants))
			created = append(created, *t)
		}
		*accessor, *secret = t.AccessorID, t.SecretID
	}
	ensure("agent", &h.AgentAccessor, &resp.AgentToken, aclstore.Grants{NodeIdentities: []aclstore.NodeIdentity{{NodeName: h.Node, Datacenter: datacenter}}})
	ensure("DNS", &h.DNSAccessor, &resp.DNSToken, aclstore.DNSGrants())
	h.TokenHash = hash(resp.AgentToken)
	return created
}

// reservedFrom returns the DNS names and addresses of every datacenter's servers, unless the host is a server itself.
func (s *Service) reservedFrom(tx *state.Tx, h *Host) (reserved []string) {
	if h.Role == RoleServer {
		return nil
	}
	reserved = namesFor("consul.service", h.DNSNames) // the domain may be alt_domain
	for server := range Hosts.Each(tx, "role", state.Key(RoleServer)) {
		reserved = slices.Concat(reserved, []string{server.Address}, server.IPAddresses, server.DNSNames, namesFor(server.Node, h.DNSNames))
	}
	for _, other := range FederationOf(tx).Others(s.cfg.Datacenter) {
		for _, name := range other.Reserved {
			reserved = slices.Concat(reserved, []string{name}, namesFor(name, h.DNSNames))
		}
		for _, address := range other.Servers {
			host, _, _ := net.SplitHostPort(address)
			reserved = append(reserved, host)
		}
	}
	for _, m := range s.cfg.LAN.Servers() {
		if m.Status != gossip.StatusLeft {
			reserved = append(reserved, m.Addr.String())
		}
	}
	return reserved
}

// describeCluster adds what an agent needs to join gossip.
func (s *Service) describeCluster(tx *state.Tx, resp *Response) error {
	resp.ClusterID, resp.GossipKeys, resp.Primary = raftstore.ClusterID(tx), s.cfg.LAN.Keys(), ClusterOf(tx).Federation.Primary()
	// Raft works without gossip, so a server that missed a rotation can be elected before it has caught up.
	if len(resp.GossipKeys) > 0 && slices.Contains(ClusterOf(tx).RetiredGossipKeys, hash(resp.GossipKeys[0])) {
		return rpc.Errorf(rpc.Internal, "the leader uses a retired gossip key: if this persists, run lictor cluster rotate-gossip-key")
	}
	for _, m := range s.cfg.LAN.Servers() {
		if m.Recognized && isAlive(&m) {
			address := netip.AddrPortFrom(m.Addr, uint16(m.Meta.Ports.Server))
			resp.Servers = append(resp.Servers, ServerAddress{RPC: address.String(), Gossip: m.AddrPort().String()})
		}
	}
	return nil
}
