//go:build !unix

package forward

import "time"

// socketIsSilent reports whether the peer has neither sent data nor closed the connection. Here a read has to wait to
// find that out, so a connection that was in use a moment ago is trusted.
func (c *http1Conn) socketIsSilent() bool {
	return time.Since(c.idleSince) < 10*time.Millisecond || c.silentUntil(time.Now().Add(time.Millisecond))
}
