package fakenet

import (
	"context"
	"encoding/binary"
	"net"
	"testing"
)

// ResolveToLoopback replaces net.DefaultResolver until the end of the test, which must not be parallel. Every name then has the
// address 127.0.0.1. Each DNS query is answered once wait has returned, and fails if that returns false.
func ResolveToLoopback(t testing.TB, wait func() bool) { resolveToLoopback(t, wait, false) }

// ResolveToBothLoopbacks is ResolveToLoopback without a wait, and with the address ::1 as well.
func ResolveToBothLoopbacks(t testing.TB) { resolveToLoopback(t, func() bool { return true }, true) }

func resolveToLoopback(t testing.TB, wait func() bool, ipv6 bool) {
	original := net.DefaultResolver
	t.Cleanup(func() { net.DefaultResolver = original })
	net.DefaultResolver = &net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) {
		client, server := net.Pipe()
		go func() {
			defer server.Close()
			query := make([]byte, 512)
			if n, err := server.Read(query); err == nil && wait() {
				_, _ = server.Write(loopbackResponse(query[2:n], ipv6)) // the client may have given up
			}
		}()
		return client, nil
	}}
}

// loopbackResponse returns the response to a DNS query, with the length prefix of TCP.
func loopbackResponse(query []byte, ipv6 bool) []byte {
	const headerSize, typeA, typeAAAA = 12, 1, 28
	end := headerSize
	for query[end] != 0 {
		end += int(query[end]) + 1
	}
	response := append([]byte{query[0], query[1], 0x81, 0x80, 0, 1, 0, 0, 0, 0, 0, 0}, query[headerSize:end+5]...)
	switch kind := binary.BigEndian.Uint16(query[end+1:]); {
	case kind == typeA:
		response[7] = 1 // the number of answers
		response = append(response, 0xc0, headerSize, 0, typeA, 0, 1, 0, 0, 0, 0, 0, 4, 127, 0, 0, 1)
	case kind == typeAAAA && ipv6:
		response[7] = 1
		response = append(response, 0xc0, headerSize, 0, typeAAAA, 0, 1, 0, 0, 0, 0, 0, 16)
		response = append(response, net.IPv6loopback...)
	}
	return append(binary.BigEndian.AppendUint16(nil, uint16(len(response))), response...)
}
