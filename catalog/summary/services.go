package summary

import (
	"slices"

	"lictor/catalog"
	"lictor/internal/acl"
	"lictor/internal/state"
)

// Services serves ServicesQuery. Imported services follow the local ones.
func (s Service) Services(tx *state.Tx, az acl.Authorizer, q *ServicesRequest) (result Listing[*ListedService], index uint64, err error) {
	if q.Peer == "" {
		if result, index, err = s.localServices(tx, az, q); err != nil {
			return result, 0, err
		}
	}
	at, err := addPeerServices(tx, az, q, &result)
	if q.OmitNodes { // a page of the web UI would reload after each check result
		result.revision = 0
	}
	return result, max(index, at), err
}

func (s Service) localServices(tx *state.Tx, az acl.Authorizer, q *ServicesRequest) (Listing[*ListedService], uint64, error) {
	filter, err := catalog.NewFilter[*catalog.Entry](q.Filter)
	if err != nil {
		return Listing[*ListedService]{}, 0, err
	}
	var dump Dump
	var result Listing[*ListedService]
	index := max(catalog.WatchAll(tx), s.addGateways(tx, az, &dump))
	all := newAggregates(q)
	if s.Compact != nil && q.OmitNodes && q.Filter == "" {
		result.Filtered = s.Compact.aggregate(tx, az, all)
	} else {
		for rows := range catalog.ScanNodes(tx, catalog.AllNodes(tx.Unwatched())) {
			entries, filtered := Readable(az, slices.DeleteFunc(rows.Entries, isImported))
			if entries, err = filter.Rows(tx.Work(), entries); err != nil {
				return Listing[*ListedService]{}, 0, err
			}
			all.add(entries)
			result.revision.add(entries)
			result.Filtered = result.Filtered || filtered
		}
	}
	all.link(dump.Gateways)
	result.Rows = all.sorted()
	result.Filtered = result.Filtered || dump.Filtered
	return result, index, nil
}

func isImported(e *catalog.Entry) bool { return e.Service.PeerName != "" }

// Summarize aggregates the instances by service. It ignores the filter and the peer of the request.
func (d Dump) Summarize(q *ServicesRequest) acl.Listing[*ListedService] {
	all := newAggregates(q)
	all.add(d.Entries)
	all.link(d.Gateways)
	return acl.Listing[*ListedService]{Rows: all.sorted(), Filtered: d.Filtered}
}

// ServiceDump serves ServiceDumpQuery.
func (s Service) ServiceDump(tx *state.Tx, az acl.Authorizer, q *DumpRequest) (dump Dump, index uint64, err error) {
	filter, err := catalog.NewFilter[*catalog.Entry](q.Filter)
	if err != nil {
		return dump, 0, err
	}
	if q.Peer != "" {
		dump.Entries, index = slices.Collect(catalog.PeerEntries(tx.Unwatched(), q.Peer)), catalog.WatchPeers(tx)
	} else if q.UseKind && q.Kind != "" {
		dump.Entries, index = catalog.KindEntries(tx, q.Kind)
	} else {
		dump.Entries, index = slices.Collect(catalog.AllEntries(tx)), catalog.WatchAll(tx)
	}
	dump.Entries = slices.DeleteFunc(dump.Entries, func(e *catalog.Entry) bool {
		return q.UseKind && e.Service.Kind != q.Kind || e.Service.PeerName != q.Peer
	})
	dump.Entries, dump.Filtered = Readable(az, dump.Entries)
	if dump.Entries, err = filter.Rows(tx.Work(), dump.Entries); err != nil || q.NoGateways || q.Peer != "" {
		return dump, index, err
	}
	index = max(index, s.addGateways(tx, az, &dump))
	return dump, index, nil
}

// addGateways adds the readable services of all gateways to a dump, and returns the index of their last change.
func (s Service) addGateways(tx *state.Tx, az acl.Authorizer, dump *Dump) uint64 {
	gateways, index := s.Gateways.Names(tx)
	for _, gateway := range gateways {
		links, at := s.Gateways.ServicesOf(tx, gateway)
		index = max(index, at)
		for _, link := range links {
			if az.Allow(acl.Service, link.Gateway.Name, acl.Read) && link.Readable(tx, az) {
				dump.Gateways = append(dump.Gateways, link)
			} else {
				dump.Filtered = true
			}
		}
	}
	return index
}

// Readable removes the entries that the token may not read, in place, and reports whether it removed any.
func Readable(az acl.Authorizer, entries []*catalog.Entry) (kept []*catalog.Entry, filtered bool) {
	kept = slices.DeleteFunc(entries, func(e *catalog.Entry) bool { return !e.Readable(az) })
	return kept, len(kept) < len(entries)
}
