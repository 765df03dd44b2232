package enroll

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"lictor/agent/router"
	"lictor/internal/enrollment"
	"lictor/internal/rpc"
)

const (
	callTimeout      = 10 * time.Second // for one server, which holds the request while it has no leader
	dialTimeout      = 3 * time.Second
	lookupTimeout    = 7 * time.Second // allows for one name server that does not respond
	maxResponseBytes = 1 << 20
	maxServers       = 16 // addresses that are saved, and configured addresses that one attempt tries
)

// A request is one attempt to get credentials for a new private key.
type request struct {
	args     enrollment.Request
	key      string
	roots    []string   // empty on a host that is not enrolled
	pin      string     // the join token's CA hash
	needsPin bool       // fail, instead of omitting the join token, at a server that pin does not verify
	source   netip.Addr // if valid, replaces the bind address as the source of connections
	// client is set in an adoption, because servers that have not enrolled yet accept only agents with a certificate.
	client []tls.Certificate
	known  []*x509.Certificate // also for those servers, which do not present the CA that pin names

	untrusted bool // the last server did not accept the CA of client
}

// newRequest returns a request with every credential in r, and with the join token unless that is empty.
func (h *Host) newRequest(r *record, joinToken string) (*request, error) {
	c := h.cfg.Settings()
	key, csr, err := enrollment.NewKey()
	if err != nil {
		return nil, err
	}
	q := &request{key: key, roots: r.Response.Roots, args: enrollment.Request{
		Node: c.Node.Name, Datacenter: c.Node.Datacenter, Role: enrollment.RoleClient, CSR: csr, Revision: r.Response.Revision,
		Address: c.Network.Endpoints.Advertise.String(), HTTPSPort: c.Network.Ports.HTTPS, AgentToken: r.Response.AgentToken,
	}}
	if c.Server.Server {
		q.args.Role = enrollment.RoleServer
	}
	if joinToken != "" {
		t, err := enrollment.ParseJoinToken(joinToken)
		if err != nil {
			return nil, err
		}
		if t.Role != q.args.Role || t.Datacenter != q.args.Datacenter {
			return nil, fmt.Errorf("the join token is for a %s in %s, but this agent is a %s in %s", t.Role, t.Datacenter, q.args.Role, q.args.Datacenter)
		}
		q.args.JoinSecret, q.pin = t.Secret, t.CAHash
	}
	if r.Key == "" {
		return q, nil
	}
	return q, q.args.Prove(r.Response.Certificate, r.Key)
}

// isRefusal reports whether the leader has decided against a request, so that another server would give the same response.
func isRefusal(err error) bool {
	return err != nil && slices.Contains([]rpc.Code{rpc.PermissionDenied, rpc.Conflict, rpc.Invalid}, rpc.CodeOf(err))
}

// isLimited reports whether to back off instead of trying another server, which would forward the request to the same leader.
func isLimited(err error) bool { return rpc.CodeOf(err) == rpc.Limited }

// An addressSource lists RPC addresses. On error it also returns the partial result.
type addressSource func(context.Context) ([]string, error)

func (h *Host) send(ctx context.Context, q *request, sources ...addressSource) (*enrollment.Response, error) {
	return tryEach(ctx, sources, func(address string) (*enrollment.Response, error) { return h.sendTo(ctx, q, address) })
}

// tryEach tries each address once, until one gives a response, a refusal or a rate limit. It evaluates a source only if the earlier ones fail.
func tryEach[R any](ctx context.Context, sources []addressSource, send func(address string) (*R, error)) (*R, error) {
	var errs error
	tried := map[string]bool{}
	for _, source := range sources {
		addresses, err := source(ctx)
		errs = errors.Join(errs, err)
		rand.Shuffle(len(addresses), func(i, j int) { addresses[i], addresses[j] = addresses[j], addresses[i] })
		for _, address := range addresses[:min(len(addresses), maxServers)] {
			if tried[address] {
				continue
			}
			tried[address] = true
			resp, err := send(address)
			if err == nil || isRefusal(err) || isLimited(err) {
				return resp, err
			}
			if errs = errors.Join(errs, fmt.Errorf("%s: %w", address, err)); ctx.Err() != nil {
				return nil, errs
			}
		}
	}
	if errs == nil {
		errs = errors.New("no server address is known: set enrollment.server_addresses")
	}
	return nil, errs
}

// sendTo verifies a server in the TLS handshake, and only then encodes and sends the request.
func (h *Host) sendTo(ctx context.Context, q *request, address string) (resp *enrollment.Response, err error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	args := q.args
	conn, err := h.connectDirectly(ctx, q, address)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	args.Proxied = conn.proxied
	if !conn.pinned {
		if q.needsPin {
			return nil, errors.New("the join token belongs to another cluster than this host and that server")
		}
		args.JoinSecret = ""
	}
	resp, err = callOnce(ctx, conn.Conn, address, enrollment.EnrollMethod, &args)
	if err != nil && rpc.CodeOf(err) == rpc.Conflict && h.hasOtherSource(q, conn) { // the name may be recorded at the advertised address
		if resp, err := h.sendTo(ctx, h.fromAdvertised(*q), address); err == nil || isLimited(err) {
			return resp, err
		}
	}
	return resp, err
}

// callOnce sends one RPC on a new connection.
func callOnce[A, R any](ctx context.Context, conn net.Conn, address string, method rpc.Method[A, *R], args *A) (resp *R, err error) {
	encoded, err := rpc.Append(nil, args)
	if err != nil {
		return nil, err
	}
	pool := rpc.NewPool(rpc.PoolConfig{Sentinels: router.Sentinels, MaxReply: maxResponseBytes,
		Dial: func(context.Context, rpc.Target) (net.Conn, error) { return conn, nil }})
	defer pool.Stop()
	reply, err := pool.Call(ctx, rpc.Target{Address: address}, rpc.Header{}, method.Name, encoded)
	if err == nil {
		err = rpc.Decode(reply, &resp)
	}
	if err == nil && resp == nil {
		err = errors.New("the response is empty")
	}
	return resp, err
}

// connect opens a TLS connection to a server that the request's roots verify, or without roots the join token.
func (h *Host) connect(ctx context.Context, q *request, address string) (*serverConn, error) {
	id := h.cfg.Settings().Identity()
	name := enrollment.ServerName(id.Datacenter, id.Domain)
	server, responded := new(serverConn), false
	verify := func(s tls.ConnectionState) error {
		responded, server.leaf = true, s.PeerCertificates[0]
		err := enrollment.VerifyServer(slices.Concat(s.PeerCertificates, q.known), name, enrollment.Trust{CAHash: q.pin, Retired: true})
		server.pinned = err == nil
		if len(q.roots) == 0 {
			return err
		}
		err = enrollment.VerifyServer(s.PeerCertificates, name, enrollment.Trust{Roots: q.roots, Retired: true})
		if err != nil && server.pinned {
			return fmt.Errorf("this host is enrolled in another cluster, or under a CA that the servers do not have; to join anyway, erase %s", h.dataDir())
		}
		return err
	}
	dialing, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	conn, err := h.dial(dialing, q, address)
	if err != nil {
		return nil, err
	}
	c := &tls.Config{MinVersion: tls.VersionTLS13, InsecureSkipVerify: true, VerifyConnection: verify, GetClientCertificate: q.certificate}
	server.Conn, err = rpc.Encrypt(ctx, conn, c, q.client == nil)
	if err != nil {
		conn.Close()
		if !responded {
			err = h.explainPort(address, err)
		}
		return nil, err
	}
	return server, nil
}

// explainPort adds advice to the error of a port that did not complete the handshake. A load balancer without a backend fails in
// the same way, so it stays a network error, which callers retry, except on this host's HTTPS port.
func (h *Host) explainPort(address string, err error) error {
	const advice = "the address needs the server's RPC port (ports.server, default 8300)"
	ports := h.cfg.Settings().Network.Ports
	switch _, port, _ := net.SplitHostPort(address); port {
	case strconv.Itoa(ports.Server):
		return err
	case strconv.Itoa(ports.HTTPS):
		return fmt.Errorf("%s; %s, not the HTTPS port", err.Error(), advice)
	}
	return fmt.Errorf("%w; %s", err, advice)
}

// savedServers is the addressSource of the last known servers.
func (h *Host) savedServers(context.Context) (addresses []string, _ error) {
	for _, s := range h.state.Load().Response.Servers {
		addresses = append(addresses, s.RPC)
	}
	return addresses, nil
}

// configuredServers is the addressSource of enrollment.server_addresses.
func (h *Host) configuredServers(ctx context.Context) ([]string, error) {
	return h.resolve(ctx, h.cfg.Settings().Enrollment.Servers)
}

// resolve returns the RPC addresses of servers. A dial by name would always end at the first host that accepts connections, which may
// have no leader. On error it also returns the partial result.
func (h *Host) resolve(ctx context.Context, servers []string) (addresses []string, _ error) {
	c := h.cfg.Settings()
	entries, errs := h.cfg.Discover(ctx, servers)
	for _, entry := range entries {
		host, port, err := net.SplitHostPort(entry)
		if err != nil {
			host, port = strings.Trim(entry, "[]"), strconv.Itoa(c.Network.Ports.Server)
		}
		if n, _ := net.LookupPort("tcp", port); n == 0 || !isHost(host) {
			errs = errors.Join(errs, fmt.Errorf("invalid server address %q: use HOST or HOST:PORT with the RPC port (ports.server, default 8300), "+
				"and give each address separately", entry))
			continue
		}
		lookup, cancel := context.WithTimeout(ctx, lookupTimeout)
		ips, err := net.DefaultResolver.LookupHost(lookup, host)
		cancel()
		errs = errors.Join(errs, err)
		for _, ip := range ips {
			addresses = append(addresses, net.JoinHostPort(ip, port))
		}
	}
	return addresses, errs
}

// isHost reports whether text is an IP address or may be a host name.
func isHost(text string) bool {
	_, err := netip.ParseAddr(text)
	return err == nil || (text != "" && !strings.ContainsAny(text, ":/, \t\r\n"))
}
