package forward

import (
	"bufio"
	"cmp"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"time"

	"golang.org/x/net/http/httpguts"

	"lictor/internal/proxy/relay"
)

// A tunnelKind says what a request asks its connection to become.
type tunnelKind int

const (
	noTunnel tunnelKind = iota
	webSocket
	otherUpgrade
	connect
)

// httpUpgrade matches the protocols over which HTTP continues. Those requests would bypass the proxy, and the upgrades are optional.
var httpUpgrade = regexp.MustCompile(`(?i)(^|,)\s*(h2|http|tls)`)

// requestedTunnel returns noTunnel for a request that asks for one that is not allowed.
func (x *Exchange) requestedTunnel() tunnelKind {
	r := x.in
	switch {
	case r.ProtoMajor != 1 || !isSmall(r.ContentLength):
		return noTunnel
	case r.ProtoMinor > 0 && r.Method == http.MethodGet && r.ContentLength == 0 && isWebSocketUpgrade(r.Header):
		return webSocket
	case r.Method == http.MethodConnect:
		if r.ContentLength == 0 && x.handler.OtherProtocol() != nil {
			return connect
		}
	case r.ProtoMinor > 0 && isOtherUpgrade(r.Header) && x.handler.OtherProtocol() != nil:
		return otherUpgrade
	}
	return noTunnel
}

func isWebSocketUpgrade(header http.Header) bool {
	upgrade := header["Upgrade"]
	return len(upgrade) == 1 && strings.EqualFold(upgrade[0], "websocket") && httpguts.HeaderValuesContainsToken(header["Connection"], "upgrade")
}

func isOtherUpgrade(header http.Header) bool {
	upgrade := header["Upgrade"]
	return len(upgrade) > 0 && !slices.ContainsFunc(upgrade, httpUpgrade.MatchString) && httpguts.HeaderValuesContainsToken(header["Connection"], "upgrade")
}

// LeavesHTTP reports whether the request asks for a tunnel other than a WebSocket. It must be authorized like a TCP connection.
func (x *Exchange) LeavesHTTP() bool { return x.tunnelKind > webSocket }

func (x *Exchange) opensTunnel(res *http.Response) bool {
	return res.StatusCode == http.StatusSwitchingProtocols || (x.tunnelKind == connect && res.StatusCode/100 == 2)
}

func (x *Exchange) requested(res *http.Response) bool {
	switch x.tunnelKind {
	case webSocket:
		return isWebSocketUpgrade(res.Header)
	case otherUpgrade:
		return !slices.ContainsFunc(res.Header["Upgrade"], httpUpgrade.MatchString)
	}
	return x.tunnelKind == connect && res.StatusCode != http.StatusSwitchingProtocols
}

// tunnel completes a handshake and relays the connection. The route's timeouts end with the handshake.
func (x *Exchange) tunnel(res *http.Response, change func(http.Header)) error {
	service, ok := res.Body.(*http1Body)
	if !ok || !x.requested(res) || (x.stream != nil && !x.stream.complete()) {
		return fmt.Errorf("%s switched to a protocol that was not requested", x.Record.Instance)
	}
	service.avoidConnection()
	x.timers.stop()
	client, buffered, err := http.NewResponseController(x.w).Hijack()
	if err != nil {
		return &failure{clientClosed, err}
	}
	defer client.Close()
	defer x.onAbort(func() { client.SetWriteDeadline(time.Now().Add(abortWriteTimeout)) })()
	if change != nil {
		change(res.Header)
	}
	x.setMark(res.Header)
	x.responded, x.Record.Status, x.Record.ResponseHeader = true, res.StatusCode, res.Header
	fmt.Fprintf(buffered, "HTTP/1.1 %d %s\r\n", res.StatusCode, http.StatusText(res.StatusCode))
	res.Header.Write(buffered)
	buffered.WriteString("\r\n")
	if err := buffered.Flush(); err != nil {
		return cmp.Or(x.Err(), err)
	}
	// Either side may have sent data right after its handshake.
	from, to := relay.Unread(client, bufferedBytes(buffered.Reader)), relay.Unread(service.conn.Conn, bufferedBytes(service.reader))
	if x.tunnelKind == connect && x.Record.Inbound { // some applications accept any method, and go on reading requests
		from = relay.NewGuard(from)
	}
	service.unwatch() // the relay resets the connection, where this would close it
	limitUnacknowledged(service.conn.Conn, 0)
	relay.Run(x.ctx, from, to)
	return x.Err()
}

func bufferedBytes(r *bufio.Reader) []byte {
	data, _ := r.Peek(r.Buffered())
	return slices.Clone(data)
}
