package tlsconfig

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
)

// ExplainRefusal says why a listener's TLS handshake failed with err. It returns nil if the client only closed the connection or
// stayed silent, as a load balancer's probe and a browser's spare connection do.
func ExplainRefusal(err error) error {
	switch Classify(err) {
	case PeerAlert:
		return fmt.Errorf("the client rejected this agent's certificate or TLS settings: %w", err)
	case OwnAlert: // OpenSSL does not encrypt its alert in TLS 1.3
		return fmt.Errorf("%w (curl and other OpenSSL clients cause this when they do not trust this agent's certificate)", err)
	case TimedOut, Closed, Broken, Canceled:
		return nil
	}
	if errors.Is(err, io.ErrClosedPipe) || errors.Is(err, net.ErrClosed) {
		return nil
	}
	if record, ok := errors.AsType[tls.RecordHeaderError](err); ok && record.Conn != nil {
		return errors.New("the client sent plaintext, such as an http:// request, to a port that needs TLS")
	}
	return err
}
