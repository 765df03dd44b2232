package forward

import (
	"net/http"
	"syscall"
	"time"

	"lictor/internal/foundation/retry"
	"lictor/internal/proxy/relay"
)

// uploadStallTime is how long an upload must make no progress to count as stalled.
const uploadStallTime = 2 * time.Second

// watchUpload cancels a stalled HTTP/1.x upload whose client has closed the connection. net/http notices that only by reading,
// which waits for the next hop. It returns when the upload or the exchange ends.
func (x *Exchange) watchUpload() {
	conn := x.in.Context().Value(connKey{}).(*clientConn)
	socket, ok := relay.Socket(conn).(syscall.Conn)
	if !ok {
		return
	}
	var before int64
	for retry.Sleep(x.ctx, uploadStallTime) == nil && !x.stream.complete() {
		received := x.stream.bytesReceived()
		if received == before && peerClosed(socket) {
			x.cancel(nil)
		}
		before = received
	}
}

// endUpload interrupts a read of a body that is no longer needed. After "Expect: 100-continue", Go 1.27 sends the response's
// headers only between two reads. The connection closes after this response, so the deadline affects no other request.
func (x *Exchange) endUpload() {
	if x.unread && x.stream.expectsContinue {
		http.NewResponseController(x.w).SetReadDeadline(time.Now())
	}
}
