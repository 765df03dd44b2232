// Package dataplaneclient stands in for consul-dataplane in tests. It sends every call over one connection, logs in at most once, and
// changes its server only when WatchServers ends, connecting or polling fails, or a call returns ResourceExhausted. Calls fail during
// the backoff that follows. After ResourceExhausted, Envoy's retries still go to the old address, which is dialed again if necessary.
//
// Its choice of the next server is its own: the one that it has not tried for the longest time.
package dataplaneclient

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/consul/proto-public/pbacl"
	"github.com/hashicorp/consul/proto-public/pbdataplane"
	"github.com/hashicorp/consul/proto-public/pbserverdiscovery"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"lictor/internal/test/kit/proccluster"
)

const (
	minBackoff, maxBackoff = 500 * time.Millisecond, time.Minute
	backoffReset           = 3 * time.Minute // on one server
	pollInterval           = time.Minute

	// Envoy's retry and the backoff of consul-dataplane are both random. These values force the worst order, with a retry late in the backoff.
	retryDelay, maxRetryWait = 300 * time.Millisecond, 10 * time.Second
)

// Options correspond to the flags of consul-dataplane.
type Options struct {
	Address string // the IP address of the first server
	Port    int    // of every server
	TLS     *tls.Config

	NoWatch bool     // -server-watch-disabled: it knows only Address and Others
	Others  []string // further IP addresses to which -addresses resolves

	NodeName, NodeID string // one of them
	ProxyID          string

	Token string              // a static token
	Login *pbacl.LoginRequest // replaces Token
}

// Status is what a Client has seen so far.
type Status struct {
	Server   string   // the address of the server that it uses, or ""
	Known    []string // the last list of servers, sorted
	Failures []error  // why it gave up each earlier server
}

// A Client is one consul-dataplane without its Envoy. It is safe for concurrent use.
type Client struct {
	options Options
	ctx     context.Context // ends all tasks
	cancel  func()
	tasks   sync.WaitGroup // Close waits for them
	started chan struct{}  // closed when a server has first been accepted

	mu         sync.Mutex // guards the fields below
	link       *link
	backingOff bool
	retried    func() // reports that Envoy has retried; nil except in a backoff after ResourceExhausted
	token      string
	status     Status
}

// Start connects in the background, until Close or the end of the test. The end of the test does not log out.
func Start(t proccluster.TB, o Options) *Client {
	c := &Client{options: o, token: o.Token, started: make(chan struct{}), status: Status{Known: append([]string{o.Address}, o.Others...)}}
	c.ctx, c.cancel = context.WithCancel(context.Background())
	c.tasks.Go(c.run)
	t.Cleanup(func() {
		c.stop()
		if t.Failed() {
			t.Logf("the dataplane client of %s: %+v", o.ProxyID, c.Status())
		}
	})
	return c
}

// Status returns a copy of the current status.
func (c *Client) Status() Status {
	c.mu.Lock()
	defer c.mu.Unlock()
	return Status{c.status.Server, slices.Clone(c.status.Known), slices.Clone(c.status.Failures)}
}

// Close logs out if the client has logged in, and stops it.
func (c *Client) Close() error {
	defer c.stop()
	token := c.currentToken()
	if c.options.Login == nil || token == "" {
		return nil
	}
	return c.call(c.ctx, func(ctx context.Context, conn *grpc.ClientConn) error {
		_, err := pbacl.NewACLServiceClient(conn).Logout(ctx, &pbacl.LogoutRequest{Token: token, Datacenter: c.options.Login.GetDatacenter()})
		return err
	})
}

func (c *Client) stop() {
	c.cancel()
	c.tasks.Wait()
}

func (c *Client) currentToken() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.token
}

func (c *Client) update(change func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	change()
}

func (c *Client) run() {
	defer c.replaceLink(nil)
	tried := map[string]time.Time{}
	for backoff := minBackoff; ; backoff = min(backoff*3/2, maxBackoff) {
		address := slices.MinFunc(c.Status().Known, func(a, b string) int { return tried[a].Compare(tried[b]) })
		tried[address] = time.Now()
		err := c.use(address)
		if c.ctx.Err() != nil {
			return
		}
		retry, retried := context.WithTimeout(c.ctx, maxRetryWait)
		c.update(func() {
			c.backingOff = true
			if status.Code(err) == codes.ResourceExhausted {
				c.retried = retried
			} else {
				retried()
			}
			c.status.Server, c.status.Failures = "", append(c.status.Failures, fmt.Errorf("%s: %w", address, err))
		})
		if time.Since(tried[address]) > backoffReset {
			backoff = minBackoff
		}
		select {
		case <-time.After(backoff):
			<-retry.Done()
		case <-c.ctx.Done():
			return
		}
	}
}

// use makes a server the current one, and returns the reason to give it up.
func (c *Client) use(address string) error {
	ctx, giveUp := context.WithCancelCause(c.ctx)
	defer giveUp(nil)
	if err := c.connect(address, giveUp); err != nil {
		return err
	}
	if c.options.Login != nil && c.currentToken() == "" {
		if err := c.call(ctx, c.login); err != nil {
			return fmt.Errorf("login failed: %w", err)
		}
	}
	if err := c.call(ctx, checkFeatures); err != nil {
		return err
	}
	select {
	case <-c.started:
	default:
		close(c.started)
	}
	if c.options.NoWatch {
		return c.poll(ctx, address)
	}
	return c.call(ctx, func(ctx context.Context, conn *grpc.ClientConn) error { return c.watch(ctx, conn, address) })
}

func (c *Client) poll(ctx context.Context, address string) (err error) {
	c.update(func() { c.status.Server = address })
	for err == nil {
		select {
		case <-time.After(pollInterval):
			err = c.call(ctx, checkFeatures)
		case <-ctx.Done():
			err = context.Cause(ctx)
		}
	}
	return err
}

func (c *Client) login(ctx context.Context, conn *grpc.ClientConn) error {
	response, err := pbacl.NewACLServiceClient(conn).Login(ctx, c.options.Login)
	if err != nil {
		return err
	}
	if response.GetToken().GetAccessorId() == "" || response.GetToken().GetSecretId() == "" {
		return errors.New("the response lacks a token ID")
	}
	c.update(func() { c.token = response.GetToken().GetSecretId() })
	return nil
}

// checkFeatures also demands WatchServers, without which consul-dataplane would poll.
func checkFeatures(ctx context.Context, conn *grpc.ClientConn) error {
	response, err := pbdataplane.NewDataplaneServiceClient(conn).GetSupportedDataplaneFeatures(ctx, &pbdataplane.GetSupportedDataplaneFeaturesRequest{})
	if err != nil {
		return err
	}
	supported := map[pbdataplane.DataplaneFeatures]bool{}
	for _, f := range response.GetSupportedDataplaneFeatures() {
		supported[f.GetFeatureName()] = f.GetSupported()
	}
	if !supported[pbdataplane.DataplaneFeatures_DATAPLANE_FEATURES_ENVOY_BOOTSTRAP_CONFIGURATION] ||
		!supported[pbdataplane.DataplaneFeatures_DATAPLANE_FEATURES_WATCH_SERVERS] {
		return fmt.Errorf("the server supports only %v", supported)
	}
	return nil
}

func (c *Client) watch(ctx context.Context, conn *grpc.ClientConn, address string) error {
	stream, err := pbserverdiscovery.NewServerDiscoveryServiceClient(conn).WatchServers(ctx, &pbserverdiscovery.WatchServersRequest{})
	if err != nil {
		return err
	}
	for {
		list, err := stream.Recv()
		if err != nil {
			return errors.Join(err, context.Cause(ctx))
		}
		var known []string
		for _, s := range list.GetServers() {
			known = append(known, s.GetAddress())
		}
		if len(known) == 0 {
			return errors.New("the list of servers is empty")
		}
		slices.Sort(known)
		c.update(func() { c.status.Server, c.status.Known = address, known })
	}
}
