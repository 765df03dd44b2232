package xds

import (
	"slices"
	"sync"
	"time"

	"lictor/internal/mesh/proxystate"
	"lictor/internal/mesh/xds/extension"
	"lictor/internal/mesh/xds/resources"
)

const (
	// keepAuthorizerFor is Envoy's default drain time, and a margin for the new listener to warm.
	keepAuthorizerFor = 11 * time.Minute
	// These limit the replaced authorizers of one proxy, and the records of all proxies.
	maxKeptBytes, maxStoredBytes = 256 << 10, 32 << 20
	authorizerOverhead           = 4 << 10
)

type authorizerUse int

const (
	current  authorizerUse = iota // the desired listeners name it
	replaced                      // they do not, but the proxy has not accepted them
	draining                      // only draining filter chains can name it
)

type keptAuthorizer struct {
	resources.Authorizer
	use   authorizerUse
	until time.Time // if it is draining
}

func (a keptAuthorizer) bytes() int { return a.Size + authorizerOverhead }

// keptAuthorizers are the clusters that the ext-authz filters of one proxy may call, in the order in which they were last current.
// Without its cluster, an optional authorizer admits every request, and a required one denies them.
type keptAuthorizers struct {
	all []keptAuthorizer

	store  *authorizerStore
	proxy  proxyKey
	stream uint64 // higher for a later one
}

// update records the authorizers of a set, and adds the earlier ones to it. It returns the names of those that exceed the limit.
func (k *keptAuthorizers) update(set *resources.Set, snap *proxystate.Snapshot) (dropped []string) {
	if len(k.all)+len(set.Authorizers) == 0 {
		return nil
	}
	var all []keptAuthorizer
	size := 0
	for _, a := range k.all {
		if slices.Contains(set.Authorizers, a.Name) {
			continue
		}
		if latest, ok := set.Authorizer(a.Name); ok { // it is still an upstream
			a.Authorizer = latest
		}
		a.use = max(a.use, replaced)
		all, size = append(all, a), size+a.bytes()
	}
	for ; size > maxKeptBytes && len(all) > 1; all = all[1:] {
		dropped, size = append(dropped, all[0].Name), size-all[0].bytes()
	}
	for _, a := range all {
		set.Keep(a.Authorizer, snap)
	}
	for _, name := range slices.Compact(slices.Sorted(slices.Values(set.Authorizers))) {
		if a, ok := set.Authorizer(name); ok {
			all = append(all, keptAuthorizer{Authorizer: a})
		}
	}
	k.all = all
	k.save()
	return dropped
}

// adopt keeps the local authorizers among the obsolete clusters with which a proxy resumes, although another agent or release has sent
// them. They have no endpoints to update, so it suffices not to remove them.
func (k *keptAuthorizers) adopt(obsolete []string) {
	for _, name := range obsolete {
		if extension.IsLocalAuthorizer(name) && len(k.all) < maxKeptBytes/authorizerOverhead {
			k.all = append(k.all, keptAuthorizer{Authorizer: resources.Authorizer{Name: name}, use: replaced})
		}
	}
}

func (k *keptAuthorizers) keeps(cluster string) bool {
	return slices.ContainsFunc(k.all, func(a keptAuthorizer) bool { return a.Name == cluster })
}

func (k *keptAuthorizers) has(use authorizerUse) bool {
	return slices.ContainsFunc(k.all, func(a keptAuthorizer) bool { return a.use == use })
}

// startDrain records that the proxy has accepted the desired listeners.
func (k *keptAuthorizers) startDrain(now time.Time) {
	for i, a := range k.all {
		if a.use == replaced {
			k.all[i].use, k.all[i].until = draining, now.Add(keepAuthorizerFor)
		}
	}
	k.save()
}

// expire removes the authorizers whose filter chains have drained, and reports whether there were any.
func (k *keptAuthorizers) expire(now time.Time) bool {
	before := len(k.all)
	k.all = slices.DeleteFunc(k.all, func(a keptAuthorizer) bool { return a.use == draining && !now.Before(a.until) })
	if len(k.all) == before {
		return false
	}
	k.save()
	return true
}

// endpointKeys includes those of the current authorizers, so that their subscriptions do not end before they count as replaced.
func (k *keptAuthorizers) endpointKeys() (keys []proxystate.EndpointKey) {
	for _, a := range k.all {
		keys = append(keys, a.EndpointKeys()...)
	}
	return keys
}

// save passes the authorizers on to the proxy's next stream, which may begin before this one is known to have ended.
func (k *keptAuthorizers) save() {
	if k.store != nil {
		k.store.put(k.proxy, storedAuthorizers{all: slices.Clone(k.all), stream: k.stream})
	}
}

type proxyKey struct{ node, id, service string }

// An authorizerStore carries authorizers from one stream of a proxy to the next. A record does not expire, because a disconnected
// proxy keeps its listeners. The zero value is ready for use.
type authorizerStore struct {
	mu      sync.Mutex // guards the fields below
	records map[proxyKey]storedAuthorizers
	bytes   int
	clock   uint64 // orders streams and writes
}

type storedAuthorizers struct {
	all             []keptAuthorizer
	bytes           int
	stream, written uint64
}

// inherit returns the authorizers for a new stream, without the clusters that the proxy lacks because it has restarted.
func (s *authorizerStore) inherit(proxy proxyKey, proxyHas func(cluster string) bool) keptAuthorizers {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.clock++
	all := slices.DeleteFunc(slices.Clone(s.records[proxy].all), func(a keptAuthorizer) bool { return !proxyHas(a.Name) })
	return keptAuthorizers{all: all, store: s, proxy: proxy, stream: s.clock}
}

// put replaces a proxy's record unless a later stream has written it, and evicts the oldest records that exceed the limit.
func (s *authorizerStore) put(proxy proxyKey, r storedAuthorizers) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.records[proxy].stream > r.stream {
		return
	}
	s.remove(proxy)
	if len(r.all) == 0 {
		return
	}
	s.clock++
	r.written, r.bytes = s.clock, len(proxy.node)+len(proxy.id)+len(proxy.service)
	for _, a := range r.all {
		r.bytes += a.bytes()
	}
	if s.records == nil {
		s.records = map[proxyKey]storedAuthorizers{}
	}
	s.records[proxy] = r
	s.bytes += r.bytes
	for s.bytes > maxStoredBytes {
		s.remove(s.oldest())
	}
}

func (s *authorizerStore) remove(proxy proxyKey) {
	s.bytes -= s.records[proxy].bytes
	delete(s.records, proxy)
}

func (s *authorizerStore) oldest() (proxy proxyKey) {
	written := s.clock
	for key, r := range s.records {
		if r.written <= written {
			proxy, written = key, r.written
		}
	}
	return proxy
}
