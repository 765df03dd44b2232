package enrollment

import (
	"cmp"
	"crypto/x509"
	"iter"
	"slices"

	"lictor/catalog"
	"lictor/gossip"
	"lictor/internal/acl"
	aclstore "lictor/internal/acl/store"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

// An admission decides whether a request gets its node name and role.
type admission struct {
	tx      *state.Tx
	cluster *Cluster
	request *Request
	address string         // at which the requester is verified, or ""
	old     *Host          // the record with the requested name, or nil
	member  *gossip.Member // the member with that name, or nil

	credential string
	joinToken  *TokenRecord // if that is the credential
	change     Change
}

const byAgentToken = "agent token"

var errCredentials = denied("the host is not enrolled, and its join token is missing, unknown or revoked: " +
	"run lictor cluster join with a token from lictor cluster token create")

func denied(format string, args ...any) error {
	return rpc.Errorf(rpc.PermissionDenied, "Permission denied: "+format, args...)
}

func (s *Service) newAdmission(tx *state.Tx, r *Request, source string) *admission {
	if r.Role == RoleServer { // a server can sign any address itself
		source = cmp.Or(canonicalIP(r.Address), source)
	} else if r.Proxied && source != canonicalIP(r.Address) {
		source = ""
	}
	return &admission{tx: tx, cluster: ClusterOf(tx), request: r, address: source, old: FindHost(tx, r.Node), member: s.member(r.Node)}
}

// isRenewal reports whether the request has the valid agent token of the host that it names.
func (r *Request) isRenewal(tx *state.Tx) bool {
	h := FindHost(tx, r.Node)
	return h != nil && aclstore.FindSecret(tx, r.AgentToken) != nil && h.TokenHash == hash(r.AgentToken)
}

// reportsUse reports whether the request is a renewal that says which certificate the agent uses.
func (a *admission) reportsUse() bool {
	return a.credential == byAgentToken && a.request.Revision != ""
}

// admit returns the host's new record.
func (a *admission) admit() (*Host, error) {
	if a.cluster == nil {
		return nil, errDisabled
	}
	r := a.request
	if Removals.Get(a.tx, hash(r.AgentToken)) != nil {
		return nil, r.removedError(a.tx)
	}
	if r.isRenewal(a.tx) {
		a.credential = byAgentToken
		return a.renew()
	}
	h, err := a.authenticate(aclstore.FindSecret(a.tx, r.AgentToken))
	if err != nil && a.old != nil && a.old.TokenHash == hash(r.AgentToken) && r.JoinSecret == "" {
		return nil, denied("the host's agent token was deleted: stop the agent, run lictor cluster remove -free %s, and join again", r.Node)
	}
	if err != nil {
		return nil, err
	}
	if err := cmp.Or(a.checkName(), a.checkNodeID()); err != nil {
		return nil, err
	}
	if a.old != nil {
		a.change.DeleteHosts = []string{a.old.Node}
	} else if r.Role == RoleClient && count(Hosts.All(a.tx)) >= maxHosts {
		return nil, rpc.Errorf(rpc.Conflict, "the cluster has %d hosts: delete records with lictor cluster remove -free", maxHosts)
	}
	h.Node, h.Role, h.Address = r.Node, r.Role, a.address
	return h, nil
}

func (a *admission) renew() (*Host, error) {
	h := *a.old
	if h.Role != a.request.Role || h.Node != a.request.Node {
		return nil, denied("this host is enrolled as the %s %s: to change that, run lictor cluster remove -free %[2]s and join again", h.Role, h.Node)
	}
	h.Renewed, h.Left = true, false
	advertised := canonicalIP(a.request.Address)
	elsewhere := isAlive(a.member) && a.member.Addr.String() != a.address
	switch {
	case a.isAt(h.Address):
	case elsewhere && a.member.Addr.String() != advertised:
		return nil, rpc.Errorf(rpc.Conflict, "%s is alive at %s with the same identity, so either that host or this one is a copy: "+
			"stop the copy, delete its data directory and join it under another name", h.Node, a.member.Addr)
	case a.address == "":
	case a.reportsUse() && h.Address == advertised: // it has several addresses
	case !a.reportsUse() && elsewhere: // behind NAT or a load balancer
	default:
		h.Address = a.address
	}
	return &h, a.addNames(&h)
}

// addNames gives an enrolled host the names and addresses of a join token. One that adds none is not used, so a join can be repeated.
func (a *admission) addNames(h *Host) error {
	if !a.request.AddNames {
		return nil
	}
	t := findJoinToken(a.tx, a.request.JoinSecret)
	if t == nil {
		return nil
	}
	names, addresses := distinct(h.DNSNames, expandNames(t.DNSNames, h.Node)), distinct(h.IPAddresses, t.IPAddresses)
	switch {
	case len(names) == len(distinct(h.DNSNames)) && len(addresses) == len(distinct(h.IPAddresses)):
		return nil
	case max(len(names), len(addresses)) > maxNames:
		return rpc.Errorf(rpc.Invalid, "a host can have at most %d additional DNS names, and as many addresses: "+
			"run lictor cluster remove -free %s and join again", maxNames, h.Node)
	}
	h.DNSNames, h.IPAddresses = names, addresses
	return a.spend(*t, false)
}

// isAt reports whether the requester is verified at an address.
func (a *admission) isAt(address string) bool { return address != "" && address == a.address }

// subject returns what the host's certificate covers: its record, and the source address of a host that has several.
func (a *admission) subject(h Host) *Host {
	if a.reportsUse() && a.address != "" {
		h.IPAddresses = distinct(h.IPAddresses, []string{a.address})
	}
	return &h
}

// authenticate checks the credentials of a host without a valid record. token is its agent token, or nil.
func (a *admission) authenticate(token *aclstore.Token) (*Host, error) {
	if a.cluster.Adopted || a.cluster.RebuildTime != 0 {
		switch cert := a.request.provenCertificate(&a.cluster.Authority); {
		case cert == nil:
		case a.isAdoptable(token):
			a.credential = "agent token and certificate"
			h := a.hostFrom(cert)
			h.AgentAccessor = token.AccessorID
			return h, nil
		case a.isNewerThanBackup(cert):
			a.credential = "certificate"
			return a.hostFrom(cert), nil
		}
	}
	return a.useJoinToken()
}

// isNewerThanBackup reports whether the lost cluster issued the certificate to this client agent.
func (a *admission) isNewerThanBackup(cert *x509.Certificate) bool {
	issued := acl.TimestampOf(issueTime(cert))
	for removal := range removalsOf(a.tx, a.request.Node) {
		if removal.Time >= issued {
			return false
		}
	}
	return a.request.Role == RoleClient && issued <= a.cluster.RebuildTime && slices.Equal(cert.Subject.OrganizationalUnit, []string{a.request.Node})
}

// hostFrom returns a record that keeps the additional names of a certificate.
func (a *admission) hostFrom(cert *x509.Certificate) *Host {
	h := new(Host)
	for _, name := range cert.DNSNames {
		if name = foldName(name); name != "localhost" && !inDomain(name, a.cluster.Authority.Settings.Domain) && len(h.DNSNames) < maxNames {
			h.DNSNames = append(h.DNSNames, name)
		}
	}
	for _, ip := range cert.IPAddresses {
		if !ip.IsLoopback() && ip.String() != a.address && len(h.IPAddresses) < maxNames {
			h.IPAddresses = append(h.IPAddresses, ip.String())
		}
	}
	return h
}

func (a *admission) useJoinToken() (*Host, error) {
	t := findJoinToken(a.tx, a.request.JoinSecret)
	if t == nil {
		return nil, errCredentials
	}
	a.credential, a.joinToken = "join token "+t.ID, t
	if err := a.spend(*t, a.isRepeated()); err != nil {
		return nil, err
	}
	return &Host{JoinTokenID: t.ID, DNSNames: expandNames(t.DNSNames, a.request.Node), IPAddresses: t.IPAddresses}, nil
}

// spend checks that a join token is valid for the request, and counts the use unless it is repeated.
func (a *admission) spend(t TokenRecord, repeated bool) (err error) {
	a.change.JoinTokens, err = t.spend(a.request.Role, repeated)
	return err
}

// hasSameToken reports whether the request's join token enrolled the recorded host.
func (a *admission) hasSameToken() bool {
	return a.old != nil && a.joinToken != nil && a.old.JoinTokenID == a.joinToken.ID
}

// isRepeated reports whether the request may repeat a join whose response was lost.
func (a *admission) isRepeated() bool { return a.hasSameToken() && !a.old.Renewed }

// checkName returns an error if the name belongs to another host.
func (a *admission) checkName() error {
	node, client := a.request.Node, a.request.Role == RoleClient
	conflict := func(reason, remedy string) error {
		if a.address == "" {
			reason += " (this host reached no server's RPC port directly, so its address is unverified)"
		}
		return rpc.Errorf(rpc.Conflict, "the node name %s %s: choose another name, or %s", node, reason, remedy)
	}
	free := "run lictor cluster remove -free " + node
	for removal := range removalsOf(a.tx, node) {
		if removal.Blocked {
			return conflict("was removed and is blocked", free)
		}
	}
	switch {
	case a.old != nil && isAlive(a.member) && !a.repeatsAdoption():
		return conflict("belongs to a live agent", "stop that agent and "+free)
	case a.isRepeated() && a.old.Address == "", a.mayReuseName():
		return nil
	case a.old != nil && (!a.isAt(a.old.Address) || a.old.Role != a.request.Role):
		return conflict("belongs to the "+a.old.Role+" at "+cmp.Or(a.old.Address, "an unknown address"), free)
	case a.old != nil:
		return nil
	case isAlive(a.member) && (a.member.Addr.String() != a.address || (client && a.member.IsServer())):
		return conflict("belongs to a live agent", "stop that agent")
	}
	// The agent token could write to an external node, or to that of a stopped agent that has not enrolled.
	if n := catalog.FindNode(a.tx, node); client && n != nil && !a.isAt(n.Address) {
		return conflict("is in the catalog with another address", "deregister that node. For a stopped agent, run lictor force-leave "+node)
	}
	return nil
}

func removalsOf(tx *state.Tx, node string) iter.Seq[*Removal] {
	return Removals.Each(tx, "node", state.FoldKey(node))
}

func count[T any](rows iter.Seq[T]) (n int) {
	for range rows {
		n++
	}
	return n
}
