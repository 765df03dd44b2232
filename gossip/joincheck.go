package gossip

import (
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"
	"github.com/hashicorp/serf/serf"
)

// ErrConsulServer is returned when a Lictor server tries to join a pool in which a Consul server is running.
var ErrConsulServer = errors.New("a Lictor server cannot join a gossip pool with running Consul servers of its own datacenter; stop them first (see docs/operations/migrating.md)")

// ErrAwaitingRestore is returned when a server that awaits a restore would share a pool with a client agent.
var ErrAwaitingRestore = errors.New("this server admits no client agents until a snapshot is restored, because await_restore is set (see docs/operations/migrating.md)")

var errListOnly = errors.New("only listing members")

// listTimeout limits one member list request in the LAN pool. A Consul server that takes longer counts as stopped.
const listTimeout = time.Second

// joinCheck keeps a Lictor server out of pools with a running Consul server of its datacenter, and away from client agents while
// it awaits a restore. A client that was admitted then could go on to join the Consul servers, which would merge both pools.
//
// A Consul leader adds every server that it sees to its Raft configuration, and memberlist sends the local members before it
// consults the merge delegate. So an outbound join first lists the remote members anonymously, and the response to an inbound
// join is held until the merge is accepted.
type joinCheck struct {
	pool      *Pool
	transport *netTransport
	refusals  atomic.Uint64
	// established is set once this server has merged with a Lictor cluster that has clients. It was added to that cluster, and
	// gets its state through Raft.
	established atomic.Bool
	merged      atomic.Bool // with any Lictor cluster
}

// NotifyMerge implements memberlist.MergeDelegate.
func (j *joinCheck) NotifyMerge(nodes []*memberlist.Node) error {
	members := liveMembers(nodes)
	if err := j.check(members); err != nil {
		j.refusals.Add(1)
		return err
	}
	if err := j.pool.admission.NotifyMerge(nodes); err != nil {
		return err
	}
	if j.hasLictorCluster(members) {
		j.merged.Store(true)
		if slices.ContainsFunc(members, isClient) {
			j.established.Store(true)
		}
	}
	return nil
}

// NotifyAlive implements memberlist.AliveDelegate. Clients gossip without a join to a server on a Consul server's address.
func (j *joinCheck) NotifyAlive(n *memberlist.Node) error {
	if j.refusesClients() && decodeTags(n.Meta)[tagRole] != roleServer {
		return ErrAwaitingRestore
	}
	if j.seeksDevCluster() && n.Name != j.pool.cfg.memberName() {
		if err := j.checkDev(liveMembers([]*memberlist.Node{{Name: n.Name, Addr: n.Addr, Port: n.Port, Meta: n.Meta}})); err != nil {
			return err
		}
	}
	return j.pool.admission.NotifyAlive(n)
}

func (j *joinCheck) refusesClients() bool {
	awaiting := j.pool.cfg.AwaitingRestore
	return awaiting != nil && !j.established.Load() && awaiting()
}

func isClient(m Member) bool { return !m.Meta.Server }

// hasLictorCluster reports whether another member is a server of a bootstrapped Lictor cluster in this datacenter.
func (j *joinCheck) hasLictorCluster(members []Member) bool {
	return slices.ContainsFunc(members, func(m Member) bool {
		return m.Meta.ClusterID != "" && m.Name != j.pool.cfg.memberName() && !j.isRemote(m)
	})
}

// isRemote reports whether m is a WAN member of another datacenter, which may run either product.
func (j *joinCheck) isRemote(m Member) bool {
	return j.pool.cfg.Kind == WAN && m.Meta.Datacenter != j.pool.cfg.Tags.Datacenter
}

// filter returns the targets that may be joined and the reasons against the others. Unreachable targets pass, so that the join
// reports them. A server that awaits a restore reports them here, because Serf runs one join at a time: the retired addresses in
// Consul's retry_join would delay the cutover's joins by a TCP timeout each.
func (j *joinCheck) filter(targets []string) (allowed []string, err error) {
	errs := make([]error, len(targets))
	var checks sync.WaitGroup
	for i, target := range targets {
		checks.Go(func() {
			members, err := j.pool.listMembers(j.transport, target, listTimeout)
			if errs[i] = j.check(members); errors.As(err, new(dialError)) && j.pool.cfg.Kind == LAN && j.refusesClients() {
				errs[i] = err
			} else if err != nil && j.seeksDevCluster() { // the target may respond to the join, and belong to any cluster
				errs[i] = unlistedError{err}
			}
		})
	}
	checks.Wait()
	anyAllowed := slices.Contains(errs, nil)
	for i, target := range targets {
		if errs[i] == nil {
			allowed = append(allowed, target)
		} else if !anyAllowed || !errors.As(errs[i], new(unlistedError)) {
			err = errors.Join(err, fmt.Errorf("join %s: %w", target, errs[i]))
		}
	}
	return allowed, err
}

// consulClientLine starts a line of the rejoin list with the address of a client agent that may run Consul.
const consulClientLine = "consul: "

// checkRejoin fails if the clients from the last run have gone back to Consul servers. Serf rejoins them as soon as it starts.
func (j *joinCheck) checkRejoin() error {
	text, _ := os.ReadFile(j.pool.cfg.rejoinListPath()) // Start has already reported any error except a missing file
	var clients []string
	for line := range strings.Lines(string(text)) {
		if address, ok := strings.CutPrefix(line, consulClientLine); ok && len(clients) < rejoinSample {
			clients = append(clients, strings.TrimSpace(address))
		}
	}
	if _, err := j.filter(clients); errors.Is(err, ErrConsulServer) {
		return err
	}
	return nil
}

// check fails if one of the members is a running Consul server, or a client that this server must not admit yet. A pool that
// already has a Lictor cluster passes, so that a stray Consul server cannot lock that cluster's agents out, and so that a server
// with await_restore can be added to a restored cluster. A -dev server without a cluster has a stricter rule.
func (j *joinCheck) check(members []Member) error {
	if err := j.checkLoopback(members); err != nil {
		return err
	}
	if j.seeksDevCluster() {
		return j.checkDev(members)
	}
	if j.hasLictorCluster(members) {
		return nil
	}
	if err := j.checkConsulServers(members); err != nil {
		return err
	}
	if i := slices.IndexFunc(members, isClient); i >= 0 && j.refusesClients() {
		return fmt.Errorf("client %q at %s: %w", members[i].Name, members[i].AddrPort(), ErrAwaitingRestore)
	}
	return nil
}

func (j *joinCheck) checkConsulServers(members []Member) error {
	members = slices.DeleteFunc(slices.Clone(members), func(m Member) bool { return !m.mayBeConsulServer() || j.isRemote(m) })
	running := make([]bool, len(members))
	var checks sync.WaitGroup
	for i, m := range members {
		checks.Go(func() { running[i] = j.runsConsul(m) })
	}
	checks.Wait()
	if i := slices.Index(running, true); i >= 0 {
		return fmt.Errorf("server %q at %s does not respond as a Lictor server: %w", members[i].Name, members[i].AddrPort(), ErrConsulServer)
	}
	return nil
}

// runsConsul asks the member itself, because gossip lists a stopped or replaced server as alive for several seconds.
func (j *joinCheck) runsConsul(listed Member) bool {
	keyOf := j.pool.admission.keyOf
	for _, m := range j.list(listed.Name + "/" + listed.AddrPort().String()) {
		if keyOf(m.Name, m.AddrPort()) == keyOf(listed.Name, listed.AddrPort()) && m.Meta.provesLictor() {
			return false // a Lictor agent took over the address, possibly under another name
		}
		if m.Name == listed.Name && m.mayBeConsulServer() {
			listed.ConsulServer = true
		}
	}
	return listed.ConsulServer
}

// list returns the live members known at target, or nil if it does not respond.
func (j *joinCheck) list(target string) []Member {
	members, _ := j.pool.listMembers(j.transport, target, listTimeout)
	return members
}

// listMembers returns the live members known at target. It joins from a temporary memberlist without members, so the target
// learns nothing.
func (p *Pool) listMembers(transport *netTransport, target string, timeout time.Duration) ([]Member, error) {
	lister := &memberLister{netTransport: transport}
	c := p.memberlistConfig(transport)
	c.Transport, c.Merge, c.Alive = lister, lister, lister
	c.ProbeInterval, c.GossipInterval, c.PushPullInterval = 0, 0, 0
	c.TCPTimeout, c.Logger = max(timeout, c.ProbeTimeout), log.New(io.Discard, "", 0)
	m, err := memberlist.Create(c)
	if err != nil {
		return nil, err
	}
	_, err = m.Join([]string{target}) // always fails: lister refuses the merge
	_ = m.Shutdown()
	if lister.dialErr != nil {
		return nil, dialError{err, lister.dialErr}
	}
	if lister.members == nil {
		return nil, err
	}
	return lister.members, nil
}

// memberLister is the dial-only transport and the delegate of a temporary memberlist.
type memberLister struct {
	*netTransport
	members []Member
	dialErr error // memberlist does not wrap the error
}

// A dialError means that a member list request could not connect.
type dialError struct {
	error
	cause error // without memberlist's text
}

func (l *memberLister) DialAddressTimeout(a memberlist.Address, timeout time.Duration) (net.Conn, error) {
	conn, err := l.netTransport.DialAddressTimeout(a, timeout)
	l.dialErr = err
	return conn, err
}

func (*memberLister) PacketCh() <-chan *memberlist.Packet { return nil }
func (*memberLister) StreamCh() <-chan net.Conn           { return nil }
func (*memberLister) Shutdown() error                     { return nil }
func (*memberLister) NotifyAlive(*memberlist.Node) error  { return errListOnly }

func (l *memberLister) NotifyMerge(nodes []*memberlist.Node) error {
	l.members = liveMembers(nodes)
	return errListOnly
}

func liveMembers(nodes []*memberlist.Node) []Member {
	var members []Member
	for _, n := range nodes {
		if n.State == memberlist.StateAlive || n.State == memberlist.StateSuspect {
			members = append(members, memberOf(serf.Member{Name: n.Name, Addr: n.Addr, Port: n.Port, Tags: decodeTags(n.Meta), Status: serf.StatusAlive}))
		}
	}
	return members
}

// heldConn delays the response on an inbound connection until memberlist closes it, which follows the merge. The merge delegate
// is not told the connection, so a refusal drops every response held at that time; their senders retry.
//
// A -dev server without a cluster instead replays the request once it has one, because a failed join would count against the sender's
// retry_max. The held response lacks the cluster ID, without which another cluster could admit this server.
type heldConn struct {
	*trackedConn
	check    *joinCheck
	response []byte
	refusals uint64 // when the response was written
	replays  bool
	request  []byte // only if replays is set
}

func (c *heldConn) Read(b []byte) (int, error) {
	n, err := c.trackedConn.Read(b)
	if c.replays {
		c.request = append(c.request, b[:n]...)
	}
	return n, err
}

func (c *heldConn) Write(b []byte) (int, error) {
	c.response, c.refusals = append(c.response, b...), c.check.refusals.Load()
	return len(b), nil
}

func (c *heldConn) Close() error {
	var err error
	response := c.response
	c.response = nil
	switch {
	case len(response) == 0:
	case c.refusals == c.check.refusals.Load():
		_, err = c.trackedConn.Write(response)
	case c.replays && c.check.awaitDevCluster(c.owner.ctx):
		c.head = append(c.request, c.head...)
		c.owner.deliver(c.trackedConn, false)
		return nil
	}
	return errors.Join(err, c.trackedConn.Close())
}
