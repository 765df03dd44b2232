package wanroute

import (
	"context"
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"time"

	"lictor/internal/foundation/tlsconfig"
)

const (
	// attemptTimeout limits one attempt. It may outlast its dial, so that a slow route is proven and a silent one is recorded.
	attemptTimeout = 5 * time.Second
	// maxStagger is the head start of a route over the next, unless the dial has too little time for that.
	maxStagger = 250 * time.Millisecond
)

// A Request describes one dial.
type Request struct {
	Datacenter string
	Node       string // for the record; "" if any server will do
	Routes     []Route
	// Open does the TLS handshake, which must verify the datacenter's server name. It does not close conn on error.
	Open func(ctx context.Context, conn net.Conn, r Route) (net.Conn, error)
}

type result struct {
	conn net.Conn
	err  error
}

// Dial returns the first connection whose handshake finishes: a gateway accepts TCP even if nothing is behind it. It starts the
// next route when those before it have failed or are slow.
func (c *Chooser) Dial(ctx context.Context, q Request) (net.Conn, error) {
	p := c.plan(q.Datacenter, q.Routes)
	if len(p.routes) == 0 {
		return nil, fmt.Errorf("no mesh gateway of datacenter %q is known: check primary_gateways", q.Datacenter)
	}
	budget := attemptTimeout
	if deadline, ok := ctx.Deadline(); ok {
		budget = min(budget, time.Until(deadline))
	}
	stagger := min(maxStagger, budget/time.Duration(2*len(p.routes)))
	results, returned := make(chan result), make(chan struct{})
	defer close(returned)
	var succeeded atomic.Bool
	start := func(r Route) {
		conn, err := c.attempt(q, r, &succeeded)
		select {
		case results <- result{conn, err}:
		case <-returned:
			if err == nil {
				conn.Close()
			}
		}
	}
	var failures dialError
	var next <-chan time.Time // nil once the next route is due
	for started := 0; len(failures) < len(p.routes); {
		if started < len(p.routes) && (next == nil || started == len(failures)) {
			go start(p.routes[started])
			if started++; started < p.together {
				continue
			}
			next = time.After(max(stagger, min(p.headStart, budget/4)))
			p.headStart = 0
		}
		select {
		case r := <-results:
			if r.err == nil {
				return r.conn, nil
			}
			failures = append(failures, r.err)
		case <-next:
			next = nil
		case <-ctx.Done():
			return nil, append(failures, fmt.Errorf("no response on %d of %d routes: %w", started-len(failures), started, ctx.Err()))
		}
	}
	return nil, failures
}

// attempt tries one route and records the result.
func (c *Chooser) attempt(q Request, r Route, succeeded *atomic.Bool) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(c.cfg.Context, attemptTimeout)
	defer cancel()
	a := Attempt{Kind: r.Kind, Address: r.Address, Node: q.Node, Time: time.Now()}
	var opened net.Conn
	conn, err := c.cfg.Connect(ctx, r)
	if err != nil {
		a.FailedStep = firstHop(r.Kind)
	} else if opened, err = q.Open(ctx, conn, r); err != nil {
		conn.Close()
		a.FailedStep, a.Connected = handshakeStep(r.Kind, err), true
	}
	if err != nil {
		a.Error = err.Error()
		c.record(q.Datacenter, r, a, false)
		return nil, fmt.Errorf("%s %s: %w", r.Kind, r.Address, err)
	}
	a.Connected = true
	c.record(q.Datacenter, r, a, !succeeded.Swap(true))
	return opened, nil
}

func firstHop(k Kind) Step {
	switch k {
	case LocalGateway:
		return StepLocalGateway
	case Direct:
		return StepServer
	}
	return StepRemoteGateway
}

// handshakeStep returns the step at fault for a failed handshake. A gateway that cannot forward just closes the connection, so
// whatever happens behind the local gateway counts against the remote one.
func handshakeStep(k Kind, err error) Step {
	switch tlsconfig.Classify(err) {
	case tlsconfig.WrongName:
		return StepCertificateName
	case tlsconfig.Untrusted, tlsconfig.PeerAlert, tlsconfig.OtherFailure:
		return StepTLS
	}
	if k == Direct {
		return StepServer
	}
	return StepRemoteGateway
}

// A dialError lists why each route failed, on one line.
type dialError []error

func (e dialError) Unwrap() []error { return e }

func (e dialError) Error() string {
	texts := make([]string, len(e))
	for i, err := range e {
		texts[i] = err.Error()
	}
	return strings.Join(texts, "; ")
}
