package proxystate

import (
	"cmp"
	"slices"

	"lictor/catalog"
	"lictor/internal/acl"
	"lictor/internal/rpc"
)

// readWithToken reads an input with the registration's token, or with the proxy's own while the servers do not know that one. It
// keeps reading with both, so a token that was only briefly unknown applies again, and its last results remain for what the proxy's
// token cannot read. The caller has authorized the proxy's token.
func readWithToken[T any](b *builder, key sourceKey, feedFor func(rpc.Header) feed) result[T] {
	id, local := b.watch.id, cmp.Or(key.datacenter, b.Datacenter) == b.Datacenter
	key.token = b.token
	old := read[T](b, key, feedFor(b.header(key)))
	if !acl.IsUnknownToken(old.err) || !id.Presented || id.Token == b.token {
		return old
	}
	if b.tokenUnknown = b.tokenUnknown || local; !b.tokenUnknown { // another datacenter does not know local tokens
		return old
	}
	key.token = id.Token
	r := read[T](b, key, feedFor(b.header(key)))
	if r.ok {
		r.former = old.value
		return r
	}
	// The old value may be outdated. It leads to further inputs, but is not published before the servers have answered.
	b.incomplete = b.incomplete || (local && unanswered(r.err))
	r.value, r.ok = old.value, old.ok
	return r
}

// logToken reports a change of the token with which a complete snapshot was read.
func (w *Watch) logToken(own bool) {
	if own && !w.usesOwnToken {
		w.manager.Log.Warn("the token of the proxy's registration does not exist: using the token that Envoy presented; "+
			"register the proxy again with a valid token", "proxy", w.id.ID)
	} else if !own && w.usesOwnToken {
		w.manager.Log.Info("using the token of the proxy's registration again", "proxy", w.id.ID)
	}
	w.usesOwnToken = own
}

// keepUnreadable adds the rows that the registration's token last read, and that ACLs filter out for the proxy's own token. Such
// a query does not fail, so they would look deleted. compare identifies and orders rows.
func keepUnreadable[E any](r result[[]E], readable func(E) bool, compare func(a, b E) int) result[[]E] {
	var kept []E
	for _, e := range r.former {
		if !readable(e) {
			kept = append(kept, e)
		}
	}
	if len(kept) > 0 {
		all := slices.Concat(r.value, kept)
		slices.SortStableFunc(all, compare)
		r.value = slices.CompactFunc(all, func(a, b E) bool { return compare(a, b) == 0 })
	}
	return r
}

// keepUnreadableIfEmpty is keepUnreadable for a prepared query. If that has its own token, it finds instances that the proxy's
// cannot read.
func (b *builder) keepUnreadableIfEmpty(r result[[]*catalog.Entry]) result[[]*catalog.Entry] {
	if len(r.value) == 0 {
		return keepUnreadable(r, b.canReadInstance, compareInstances)
	}
	return r
}

func (b *builder) canReadService(name string) bool {
	return b.stream.Allow(acl.Service, name, acl.Read)
}

func (b *builder) canReadInstance(e *catalog.Entry) bool {
	return b.stream.Allow(acl.Node, e.Node.Node, acl.Read) && b.canReadService(e.Service.Service)
}

func compareInstances(a, b *catalog.Entry) int {
	return cmp.Or(cmp.Compare(a.Node.Node, b.Node.Node), cmp.Compare(a.Service.ID, b.Service.ID))
}
