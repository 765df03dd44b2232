package forward

import (
	"context"
	"net"
	"time"
)

// These limit how long a client may go on sending a body after its response. They are nginx's defaults.
const (
	lingerTime = 30 * time.Second
	lingerIdle = 5 * time.Second
)

// linger discards what a client still sends. Many clients read the response only after sending the whole request, and
// closing the socket earlier would reset the connection.
func linger(ctx context.Context, socket net.Conn) {
	ctx, cancel := context.WithTimeout(ctx, lingerTime)
	defer cancel()
	defer context.AfterFunc(ctx, func() { socket.Close() })()
	buffer := copyBuffers.Get().(*copyBuffer)
	defer copyBuffers.Put(buffer)
	for {
		socket.SetReadDeadline(time.Now().Add(lingerIdle))
		if _, err := socket.Read(buffer[:]); err != nil {
			return
		}
	}
}
