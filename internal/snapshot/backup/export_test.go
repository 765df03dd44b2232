package backup

import (
	"context"
	"net"
)

// ConnectTo makes every connection go to a test server, whichever host a request names.
func (b *Bucket) ConnectTo(address string) {
	b.transport.Proxy = nil
	b.transport.DialContext = func(ctx context.Context, network, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, address)
	}
}

// ServeWith makes every connection an in-memory one, whose other end is passed to serve.
func (b *Bucket) ServeWith(serve func(net.Conn)) {
	b.transport.Proxy = nil
	b.transport.DialContext = func(context.Context, string, string) (net.Conn, error) {
		client, server := net.Pipe()
		go func() {
			defer server.Close()
			serve(server)
		}()
		return client, nil
	}
}
