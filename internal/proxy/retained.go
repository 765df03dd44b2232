package proxy

import (
	"cmp"
	"context"
	"crypto/sha256"
	"crypto/tls"
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"lictor/internal/foundation/sys/socket"
	"lictor/internal/mesh/configentry"
	"lictor/internal/proxy/balance"
	"lictor/internal/proxy/forward"
	"lictor/internal/proxy/relay"
)

// retained is the state of HTTP forwarding that passes from one snapshot to the next, for as long as its key is in use.
type retained struct {
	pools     map[poolKey]*forward.Pool
	balancers map[balancerKey]*balance.Balancer
	limiters  map[limiterKey]*forward.Limiter
	departed  map[address]*atomic.Bool // set once no pool has the address
}

// A poolKey has everything that went into a pool's connections. When any of it changes, requests move to new ones.
type poolKey struct {
	address                  address
	timeout                  time.Duration
	service, datacenter, sni string
	credentials, behind      [sha256.Size]byte
}

type balancerKey struct {
	listener     address
	node, target string
}

type limiterKey struct {
	listener address
	target   string
	limits   forward.Limits
}

func newRetained() retained {
	return retained{map[poolKey]*forward.Pool{}, map[balancerKey]*balance.Balancer{}, map[limiterKey]*forward.Limiter{}, map[address]*atomic.Bool{}}
}

// retireUnused retires the pools that the next snapshot does not have.
func (r retained) retireUnused(next retained) {
	for addr, departed := range r.departed {
		departed.Store(next.departed[addr] == nil)
	}
	for key, pool := range r.pools {
		if next.pools[key] != pool {
			pool.Retire()
		}
	}
}

// A retainer fills a new snapshot's state from that of the previous one.
type retainer struct {
	previous, next retained
	dialer         *socket.Dialer
}

func (r retainer) pool(key poolKey, dial forward.Dialer) *forward.Pool {
	departed := cmp.Or(r.next.departed[key.address], r.previous.departed[key.address], new(atomic.Bool))
	r.next.departed[key.address] = departed
	pool := cmp.Or(r.next.pools[key], r.previous.pools[key])
	if pool == nil {
		pool = forward.NewPool(key.address.name, key.timeout, dial)
		pool.Departed, pool.Gateway = departed, key.behind != [sha256.Size]byte{}
	}
	r.next.pools[key] = pool
	return pool
}

func (r retainer) localPool(s *Settings) *forward.Pool {
	addr, dialer := s.localAddress(), r.dialer
	return r.pool(poolKey{address: addr, timeout: s.localConnectTimeout()}, func(ctx context.Context, _ bool) (net.Conn, error) { return addr.dial(ctx, dialer) })
}

// targetPools returns a pool for each endpoint of a target.
func (r retainer) targetPools(t *target, c *credentials, timeout time.Duration) map[string]*forward.Pool {
	key := poolKey{timeout: timeout, service: t.Service, datacenter: t.Datacenter, sni: t.SNI, credentials: c.version}
	if len(t.behind) > 0 { // a connection through a gateway stays with one instance, which may be the one that left
		key.behind = sha256.Sum256(fmt.Append(nil, slices.SortedFunc(slices.Values(t.behind), func(a, b endpoint) int { return cmp.Compare(a.name, b.name) })))
	}
	http1 := c.clientConfig(t)
	http2 := http1.Clone()
	http1.NextProtos, http2.NextProtos = []string{forward.ALPN, "http/1.1"}, []string{forward.ALPN, "h2"}
	configs := map[bool]*tls.Config{false: http1, true: http2}
	pools, dialer := make(map[string]*forward.Pool, len(t.endpoints)), r.dialer
	for _, e := range t.endpoints {
		key.address = e.address
		pools[e.name] = r.pool(key, func(ctx context.Context, isHTTP2 bool) (net.Conn, error) {
			var conn *relay.TLSConn
			var err error
			// A handshake needs a large stack, which the goroutine of a client's connection would keep.
			var handshake sync.WaitGroup
			handshake.Go(func() { conn, err = e.dialTLS(ctx, dialer, configs[isHTTP2]) })
			handshake.Wait()
			if err != nil {
				return nil, err
			}
			return conn.Conn, nil
		})
	}
	return pools
}

func (r retainer) balancer(key balancerKey, t *target, lb *configentry.LoadBalancer, check *configentry.PassiveHealth) *balance.Balancer {
	endpoints := make([]balance.Endpoint, len(t.endpoints))
	for i, e := range t.endpoints {
		endpoints[i] = balance.Endpoint{Address: e.name, Weight: e.weight}
	}
	r.next.balancers[key] = balance.New(r.previous.balancers[key], endpoints, lb, check)
	return r.next.balancers[key]
}

func (r retainer) limiter(key limiterKey) *forward.Limiter {
	r.next.limiters[key] = cmp.Or(r.next.limiters[key], r.previous.limiters[key], forward.NewLimiter(key.limits))
	return r.next.limiters[key]
}
