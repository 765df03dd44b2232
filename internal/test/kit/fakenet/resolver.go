package fakenet

import (
	"context"
	"encoding/binary"
	"net"
	"testing"
)

// ResolveToLoopback replaces net.DefaultResolver until the end of the test, which must not be parallel. Every name then has the
// address 127.0.0.1. Each DNS query is answered once wait has returned, and fails if that returns false.
func ResolveToLoopback(t testing.TB, wait func() bool) {
	original := net.DefaultResolver
	t.Cleanup(func() { net.DefaultResolver = original })
	net.DefaultResolver = &net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) {
		client, server := net.Pipe()
		go func() {
			defer server.Close()
			query := make([]byte, 512)
			if n, err := server.Read(query); err == nil && wait() {
				_, _ = server.Write(loopbackResponse(query[2:n])) // the client may have given up
			}
		}()
		return client, nil
	}}
}

// loopbackResponse returns the response to a DNS query, with the length prefix of TCP.
func loopbackResponse(query []byte) []byte {
	const headerSize, typeA = 12, 1
	end := headerSize
	for query[end] != 0 {
		end += int(query[end]) + 1
	}
	response := append([]byte{query[0], query[1], 0x81, 0x80, 0, 1, 0, 0, 0, 0, 0, 0}, query[headerSize:end+5]...)
	if binary.BigEndian.Uint16(query[end+1:]) == typeA {
		response[7] = 1 // the number of answers
		response = append(response, 0xc0, headerSize, 0, typeA, 0, 1, 0, 0, 0, 0, 0, 4, 127, 0, 0, 1)
	}
	return append(binary.BigEndian.AppendUint16(nil, uint16(len(response))), response...)
}
