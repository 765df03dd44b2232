package tlsconfig

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
)

// ExplainRefusal says why a listener's TLS handshake failed with err. It returns nil if the client only closed the connection or
// stayed silent, as a load balancer's probe and a browser's spare connection do.
func ExplainRefusal(err error) error {
	op, isOp := errors.AsType[*net.OpError](err)
	record, isRecord := errors.AsType[tls.RecordHeaderError](err)
	switch {
	case isOp && op.Op == "remote error":
		return fmt.Errorf("the client rejected this agent's certificate or TLS settings: %w", err)
	case isOp && op.Op == "local error": // OpenSSL does not encrypt its alert in TLS 1.3
		return fmt.Errorf("%w (curl and other OpenSSL clients cause this when they do not trust this agent's certificate)", err)
	case isOp, errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF), errors.Is(err, io.ErrClosedPipe),
		errors.Is(err, net.ErrClosed), errors.Is(err, os.ErrDeadlineExceeded), errors.Is(err, context.Canceled), errors.Is(err, context.DeadlineExceeded):
		return nil
	case isRecord && record.Conn != nil:
		return errors.New("the client sent plaintext, such as an http:// request, to a port that needs TLS")
	}
	return err
}
