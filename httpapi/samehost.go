package httpapi

import (
	"bytes"
	"net"
	"net/http"
	"net/netip"
	"sync"

	"lictor/internal/foundation/fairqueue"
	"lictor/internal/view"
	"lictor/internal/view/gzipchunk"
	"lictor/internal/view/rowset"
)

// Compression saves a client on the same host nothing, and costs both sides CPU. Such a client gets small bodies as gzip with stored
// blocks, so that Content-Encoding does not depend on where it runs.

// maxStoredSize limits those bodies, in bytes, because the client may be one end of a tunnel.
const maxStoredSize = fairqueue.FreeCost

var bodyBuffers = sync.Pool{New: func() any { return new(bytes.Buffer) }}

func releaseBuffer(b *bytes.Buffer) {
	b.Reset()
	bodyBuffers.Put(b)
}

// prefersStored reports whether the client accepts gzip, runs on this host and does not identify itself as a proxy.
func prefersStored(r *http.Request) bool {
	if h := r.Header; !gzipchunk.Accepted(h) || h["X-Forwarded-For"] != nil || h["Forwarded"] != nil || h["Via"] != nil {
		return false
	}
	switch local := r.Context().Value(http.LocalAddrContextKey).(type) {
	case *net.UnixAddr:
		return true
	case *net.TCPAddr:
		remote, err := netip.ParseAddrPort(r.RemoteAddr)
		return err == nil && (remote.Addr().IsLoopback() || remote.Addr() == local.AddrPort().Addr().Unmap())
	}
	return false
}

// sendStored writes a body as gzip without compressing it.
func sendStored(w http.ResponseWriter, body []byte) {
	const framing = 32 // of up to two blocks
	b := bodyBuffers.Get().(*bytes.Buffer)
	defer releaseBuffer(b)
	b.Grow(len(body) + framing)
	sendPart(w, rowset.Part{Data: gzipchunk.AppendStored(b.AvailableBuffer(), body), Gzip: true, Last: true})
}

// writeEntries is streamResult for KV entries. They are cheap to encode and expensive to compress, so a client on the same host gets
// its own encoding until the result is hot. So does a non-blocking read of a packed list without gzip.
func writeEntries(w http.ResponseWriter, r *http.Request, result *view.Result) error {
	plainList := result.Packed() && !gzipchunk.Accepted(r.Header) && !isBlocking(r)
	return streamResult(w, r, result, plainList || prefersStored(r))
}
