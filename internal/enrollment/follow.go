package enrollment

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"lictor/internal/foundation/fanout"
	"lictor/internal/foundation/pki"
	"lictor/internal/foundation/problem"
	"lictor/internal/foundation/retry"
	"lictor/internal/state"
	"lictor/raftstore"
)

const (
	syncInterval = 5 * time.Second
	busyInterval = time.Second // while the secondary has progress to report
	// maxSilence is how long the primary waits for a secondary before it asks whether that one follows another primary.
	maxSilence = 3 * syncInterval
)

const followSubject = "agent CA and WAN gossip keys"

var errRetired = errors.New("this datacenter is retired. To return, " + rejoinAdvice + ". To stay alone, run lictor cluster datacenter promote")

// Run is the leader task of a federated datacenter. A secondary follows the primary's CA and WAN keys. Any datacenter that has lost
// contact asks the others whether one has been promoted. Run returns when ctx is done.
func (d Federator) Run(ctx context.Context) {
	if d.cfg.CallDatacenter == nil {
		return
	}
	d.contacts.begin()
	defer d.contacts.end()
	defer d.cfg.Problems.Report(problem.ReplicationFailed, followSubject, nil)
	for ctx.Err() == nil {
		tx := d.cfg.Log.DB().Read()
		if FederationOf(tx) == nil {
			_ = tx.Watch().Wait(ctx) // the loop checks ctx
			d.contacts.begin()
			continue
		}
		delay := syncInterval
		if d.round(ctx, tx.Unwatched()) {
			delay = busyInterval
		}
		_ = retry.Sleep(ctx, delay)
	}
}

// round reports whether the next one should follow soon.
func (d Federator) round(ctx context.Context, tx *state.Tx) (busy bool) {
	c, own := ClusterOf(tx), d.cfg.Datacenter
	others := c.Federation.Others(own)
	var err error
	if c.Federation.IsSecondary(own) {
		if busy, err = d.follow(ctx, tx, c); err == nil {
			others = nil
		}
	}
	d.contacts.recordOwn(err)
	d.cfg.Problems.Report(problem.ReplicationFailed, followSubject, err, "primary", c.Federation.Primary())
	others = slices.DeleteFunc(others, func(other Datacenter) bool {
		silence, _, heard := d.contacts.of(other.Name)
		return other.Name == c.Federation.Primary() || (heard && silence < maxSilence)
	})
	responses, _ := fanout.Call(others, func(other Datacenter) (*SyncResponse, error) { // an unreachable one is asked again
		return d.cfg.CallDatacenter(ctx, d.peer(c, other.Name), &SyncRequest{Datacenter: own})
	})
	for _, resp := range responses {
		busy = d.followPromotion(ctx, resp) || busy
	}
	return busy
}

// peer returns the addresses of a datacenter, and the roots to verify it.
func (d Federator) peer(c *Cluster, name string) Peer {
	p := Peer{Datacenter: name, Roots: c.Authority.Roots(), Addresses: liveAddresses(d.cfg.WANServers(), name)}
	if known := c.Federation.find(name); known != nil {
		p.Addresses = distinct(p.Addresses, known.Servers)
	}
	if name == c.Federation.Primary() {
		p.Addresses = distinct(p.Addresses, c.Federation.Addresses)
	}
	return p
}

// follow sends one request to the primary, and applies the response.
func (d Federator) follow(ctx context.Context, tx *state.Tx, c *Cluster) (busy bool, _ error) {
	f, own := c.Federation, d.cfg.Datacenter
	if f.IsRetired(own) {
		return false, errRetired
	}
	r := &SyncRequest{Datacenter: own, Credential: f.Credential, ClusterID: raftstore.ClusterID(tx), Reserved: serverNames(tx),
		Progress: Progress{WANKeys: f.keysHash()}}
	ready := d.hostsAreReady(tx, c)
	if ready {
		r.Progress.Revision = c.Authority.Revision()
	}
	resp, err := d.cfg.CallDatacenter(ctx, d.peer(c, f.Primary()), r)
	switch {
	case err != nil:
		return false, err
	case d.followPromotion(ctx, resp):
		return true, nil
	case resp.Update == nil && !resp.Retired:
		return false, fmt.Errorf("datacenter %q takes %q for the primary: run lictor cluster datacenter promote -force", f.Primary(), resp.Primary)
	}
	var outdated error
	err = d.update(ctx, func(tx *state.Tx, now *Cluster) (change *Change, _ error) {
		if !now.Federation.equal(f) { // an operator has acted meanwhile
			return nil, nil
		}
		next := f.clone()
		if resp.Retired {
			next.retire(own)
			return federationChange(tx, now, next), nil
		}
		next.Members, next.ReplicationToken = resp.Update.Members, resp.Update.ReplicationToken
		change = federationChange(tx, now, next)
		var authority Authority
		authority, outdated = now.Authority.towards(resp.Update.Authority)
		// The primary has waited for this datacenter's hosts, unless an operator forced the step.
		if outdated == nil && authority.Revision() != now.Authority.Revision() && (ready || d.contacts.sinceStep() >= hostsWait) {
			now.Authority, now.AuthorityIndex = authority, 0
			now.Adopted = now.Adopted && authority.step() != ""
			change = cmp.Or(federationChange(tx, now, next), &Change{Cluster: now})
			d.contacts.recordStep()
		}
		busy = change != nil
		return change, nil
	})
	return busy || !ready, cmp.Or(err, outdated)
}

// hostsAreReady reports whether the next step of a CA rotation would cut off no host of this datacenter.
func (d Federator) hostsAreReady(tx *state.Tx, c *Cluster) bool {
	_, err := d.checkHosts(tx, c, &RotateRequest{Step: nextStep(c.Authority.step())})
	return err == nil
}

// followPromotion records a later promotion that a response reports, and reports whether it did. resp may be nil.
func (d Federator) followPromotion(ctx context.Context, resp *SyncResponse) bool {
	own := d.cfg.Datacenter
	isLater := func(f *Federation) bool {
		// Only an operator makes a datacenter the primary, and a primary does not yield to one that it has retired.
		return resp.Term > f.Members.Term && resp.Primary != own && resp.Primary != f.Primary() && (f.IsSecondary(own) || !f.IsRetired(resp.Primary))
	}
	if resp == nil || !isLater(FederationOf(d.cfg.Log.DB().ReadUnwatched())) {
		return false
	}
	err := d.update(ctx, func(tx *state.Tx, c *Cluster) (*Change, error) {
		if !isLater(c.Federation) {
			return nil, nil
		}
		f := c.Federation.clone()
		f.replacePrimary(resp.Primary, resp.Term)
		f.Addresses = resp.Servers
		return federationChange(tx, c, f), nil
	})
	if err != nil {
		d.cfg.Logger.Warn("failed to record the new primary datacenter", "primary", resp.Primary, "error", err)
		return false
	}
	d.cfg.Logger.Warn("another datacenter was promoted; run lictor restart on each server", "primary", resp.Primary)
	return true
}

var errOlderCA = errors.New("the primary datacenter has an older CA, to which this one does not return: " +
	"repeat the rotation's step there with -force, or promote this datacenter")

// towards returns the authority after one step of a rotation that leads to the primary's. It never trusts a former CA again.
func (a Authority) towards(primary Authority) (Authority, error) {
	if primary.generationsSince(a.Active.Cert) < 0 {
		return a, errOlderCA
	}
	primary.Settings.Datacenter = a.Settings.Datacenter
	switch {
	case a.Active.Cert == primary.Active.Cert:
		if a.Previous == "" || (primary.Previous != a.Previous && primary.generationsSince(primary.Previous) != 1) {
			primary.Previous = ""
		}
		return primary, nil
	case a.Previous != "":
		a.Previous = ""
		return a, nil
	case a.Next.Cert != primary.Active.Cert:
		a.Next = primary.Active
		return a, nil
	}
	primary.Next, primary.Previous = CA{}, a.Active.Cert
	return primary, nil
}

// generationsSince returns 0 for the active CA, 1 for its predecessor and so on, or -1 for any other root.
func (a *Authority) generationsSince(root string) int {
	wanted, err := pki.ParseCertificate(root)
	if err != nil {
		return -1
	}
	return slices.IndexFunc(a.Chain, func(text string) bool {
		link, err := pki.ParseCertificate(text)
		return err == nil && CAHash(link) == CAHash(wanted)
	})
}

func (f *Federation) keysHash() string { return hash(strings.Join(f.Members.WANKeys, ""))[:16] }
