package dnsserver

import (
	"context"
	"net"
	"net/netip"
)

type clientKey struct{}

// withClient returns a context that carries the client's address.
func withClient(ctx context.Context, from net.Addr) context.Context {
	return context.WithValue(ctx, clientKey{}, from)
}

// clientAddr returns the client's IP address, or the zero Addr if ctx has none.
func clientAddr(ctx context.Context) netip.Addr {
	switch from := ctx.Value(clientKey{}).(type) {
	case *net.UDPAddr:
		return from.AddrPort().Addr()
	case *net.TCPAddr:
		return from.AddrPort().Addr()
	}
	return netip.Addr{}
}
