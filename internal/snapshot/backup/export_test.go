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
