package rpc

import (
	"context"
	"net/netip"
)

type sourceKey struct{}

// WithSource records the address of the client on whose behalf ctx's work is done. See Header.Source.
func WithSource(ctx context.Context, source string) context.Context {
	return context.WithValue(ctx, sourceKey{}, source)
}

// SourceOf returns the address that WithSource recorded, or "". It is set in the context of every RPC method.
func SourceOf(ctx context.Context) string {
	source, _ := ctx.Value(sourceKey{}).(string)
	return source
}

// sourceOr returns the source that a peer reported. If there is none, or the client is on the peer's own host, the peer's
// address says more.
func sourceOr(reported, peer string) string {
	if reported == "" || isLoopback(reported) && !isLoopback(peer) {
		return peer
	}
	return reported
}

func isLoopback(host string) bool {
	ip, err := netip.ParseAddr(host)
	return err == nil && ip.IsLoopback()
}
