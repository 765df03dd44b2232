package stream

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"lictor/catalog"
	"lictor/internal/peering"
	"lictor/internal/rpc"
	"lictor/internal/state"
)

// Limits on what one peer may export.
const (
	maxServices  = 10_000
	maxInstances = 100_000
	maxBytes     = 128 << 20
)

const (
	deleteBatch    = 512         // keys per Raft entry
	statusInterval = time.Minute // between Raft writes that only refresh the stream's timestamps
)

// An importer validates a peer's updates and writes those that change something.
type importer struct {
	log       state.Log
	peer      *peering.Peering
	services  map[string]bool        // lower-case names that the peer exports
	rows      map[string]importedRow // by key
	bytes     int                    // sum of the sizes in rows
	status    peering.StreamStatus
	addresses []string
	gateways  int // among addresses
	mesh      meshImporter
	statusDue time.Time
}

type importedRow struct {
	service string // lower case
	size    int
	stale   bool // not received on this stream; still served until the full sync completes
}

func newImporter(log state.Log, p *peering.Peering) *importer {
	in := &importer{log: log, peer: p, rows: map[string]importedRow{}, status: p.StreamStatus, addresses: p.PeerServerAddresses, gateways: p.Gateways}
	in.mesh = newMeshImporter(log, p)
	for e := range catalog.PeerEntries(log.DB().ReadUnwatched(), p.Name) {
		in.track(peering.InstanceOf(e), true)
	}
	return in
}

func (in *importer) track(i *peering.Instance, stale bool) {
	key, size := i.Key(), i.Msgsize()
	in.bytes += size - in.rows[key].size
	in.rows[key] = importedRow{strings.ToLower(i.Service), size, stale}
}

func (in *importer) overLimit() bool { return len(in.rows) > maxInstances || in.bytes > maxBytes }

// apply handles one update. The importer must not be used after an error.
func (in *importer) apply(ctx context.Context, u *update) error {
	if err := in.expandNames(u); err != nil {
		return err
	}
	if err := in.updateStatus(u); err != nil {
		return err
	}
	put, err := in.decode(u)
	if err != nil {
		return err
	}
	c := &peering.Import{Delete: in.untrack(u.Delete)}
	for _, i := range put {
		in.track(i, false)
	}
	c.Delete = append(c.Delete, in.untrack(in.obsolete(u))...)
	if in.overLimit() {
		return fmt.Errorf("the peer exports more than %d instances or %d MiB", maxInstances, maxBytes>>20)
	}
	if in.peer.Mesh {
		if c.Mesh, err = in.mesh.changes(u); err != nil {
			return fmt.Errorf("invalid mesh data: %w", err)
		}
	}
	c.Put = slices.DeleteFunc(put, in.unchanged)
	if now := time.Now(); !now.Before(in.statusDue) {
		c.Status, c.Addresses, c.Gateways, in.statusDue = new(in.status), in.addresses, in.gateways, now.Add(statusInterval)
	}
	return in.write(ctx, c)
}

func (in *importer) updateStatus(u *update) error {
	now := time.Now().UTC()
	in.status.LastReceive, in.status.LastHeartbeat = &now, &now // every frame counts as a heartbeat
	if err := peering.ValidateAddresses(u.Addresses); err != nil {
		return err
	}
	if u.Gateways < 0 || u.Gateways > len(u.Addresses) {
		return errors.New("the peer lists more gateways than addresses")
	}
	if !in.peer.Mesh {
		u.Gateways = 0 // only a peering with mesh traffic may store it
	}
	if len(u.Addresses) > 0 && (!slices.Equal(u.Addresses, in.addresses) || u.Gateways != in.gateways) {
		in.addresses, in.gateways, in.statusDue = u.Addresses, u.Gateways, time.Time{}
	}
	if !u.HasServices {
		return nil
	}
	if len(u.Services) > maxServices {
		return fmt.Errorf("the peer exports more than %d services", maxServices)
	}
	in.services = map[string]bool{}
	for _, name := range u.Services {
		if !peering.ValidCatalogName(name) {
			return fmt.Errorf("invalid service name %.64q", name)
		}
		in.services[strings.ToLower(name)] = true
	}
	if !slices.Equal(u.Services, in.status.ImportedServices) {
		in.status.ImportedServices, in.statusDue = append([]string(nil), u.Services...), time.Time{}
	}
	return nil
}

// decode returns the instances in u.Put. Each may occur only once, and not also in u.Delete.
func (in *importer) decode(u *update) (instances []*peering.Instance, err error) {
	seen := map[string]bool{}
	for _, key := range u.Delete {
		seen[key] = true
	}
	for _, b := range u.Put {
		if len(b) > peering.MaxInstanceSize {
			return nil, fmt.Errorf("instance exceeds %d bytes", peering.MaxInstanceSize)
		}
		i := new(peering.Instance)
		if err = rpc.Decode(b, i); err == nil {
			err = i.Validate()
		}
		switch {
		case err != nil:
			return nil, fmt.Errorf("invalid instance: %w", err)
		case !in.services[strings.ToLower(i.Service)]:
			return nil, fmt.Errorf("service %q is not in the peer's list of exported services", i.Service)
		case seen[i.Key()]:
			return nil, fmt.Errorf("duplicate instance %q", i.ID)
		}
		instances, seen[i.Key()] = append(instances, i), true
	}
	return instances, nil
}

// obsolete lists the instances of services that are no longer exported. It adds the stale instances after a full sync, or
// earlier if they take the room that the sync needs.
func (in *importer) obsolete(u *update) (keys []string) {
	if dropStale := u.Synced || in.overLimit(); dropStale || u.HasServices {
		for key, row := range in.rows {
			if dropStale && row.stale || !in.services[row.service] {
				keys = append(keys, key)
			}
		}
	}
	return keys
}

// untrack stops tracking keys and returns those that were tracked.
func (in *importer) untrack(keys []string) (removed []string) {
	for _, key := range keys {
		if row, ok := in.rows[key]; ok {
			delete(in.rows, key)
			in.bytes, removed = in.bytes-row.size, append(removed, key)
		}
	}
	return removed
}

func (in *importer) unchanged(i *peering.Instance) bool {
	e := catalog.FindPeerEntry(in.log.DB().ReadUnwatched(), in.peer.Name, i.Key())
	return e != nil && e.Node.Datacenter == in.peer.Remote.Datacenter && reflect.DeepEqual(peering.InstanceOf(e), i)
}

// write applies c, with many deletions split over several Raft entries.
func (in *importer) write(ctx context.Context, c *peering.Import) error {
	for len(c.Put)+len(c.Delete) > 0 || c.Status != nil || c.Mesh != nil {
		n := min(len(c.Delete), deleteBatch)
		rest := &peering.Import{Delete: c.Delete[n:]}
		c.ID, c.Stream, c.Delete = in.peer.ID, in.peer.Stream, c.Delete[:n]
		if _, err := in.log.Apply(ctx, c); err != nil {
			return err
		}
		c = rest
	}
	return nil
}
