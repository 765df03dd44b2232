// Package connectioncases holds the ways in which a connection or its TLS handshake fails, and what each package that explains
// such a failure makes of them.
package connectioncases

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"testing"

	"lictor/internal/foundation/sys/socket"
)

// A Column is the position of one function's results in the table.
type Column int

// The functions that explain a failure.
const (
	Gateway  Column = iota // rpc.explainHandshake
	Step                   // wanroute.handshakeStep, for a direct route
	Voter                  // server.failedTLS
	Dial                   // router.ExplainDialError
	Listener               // tlsconfig.ExplainRefusal
	GRPC                   // whether grpcserver reports a rejected certificate
)

type row struct {
	name string
	err  error
	want string // a word for each Column; "-" means false, nil or an unchanged error
}

func table() []row {
	op := func(op string, err error) error { return &net.OpError{Op: op, Net: "tcp", Err: err} }
	verification := func(err error) error { return &tls.CertificateVerificationError{Err: err} }
	return []row{
		{"alert", op("remote error", tls.AlertError(42)), "refused tls true - rejected true"},
		{"own alert", op("local error", tls.AlertError(20)), "other server - - openssl -"},
		{"wrong name", verification(x509.HostnameError{Certificate: &x509.Certificate{}}), "name name true - same -"},
		{"unknown CA", verification(x509.UnknownAuthorityError{}), "untrusted tls true - same -"},
		{"expired", verification(x509.CertificateInvalidError{Reason: x509.Expired}), "untrusted tls true - same -"},
		{"plaintext", tls.RecordHeaderError{Conn: new(net.TCPConn)}, "other tls - - plaintext -"},
		{"bad record", tls.RecordHeaderError{}, "other tls - - same -"},
		{"no certificate", errors.New("tls: client didn't provide a certificate"), "other tls - - same -"},
		{"closed", io.EOF, "closed server - closed - -"},
		{"closed in a record", io.ErrUnexpectedEOF, "closed server - closed - -"},
		{"reset", op("read", os.NewSyscallError("read", socket.ErrReset)), "closed server - closed - -"},
		{"broken pipe", op("write", os.NewSyscallError("write", socket.ErrBrokenPipe)), "closed server - closed - -"},
		{"no route", op("read", errors.New("no route to host")), "closed server - - - -"},
		{"closed here", op("read", net.ErrClosed), "closed server - - - -"},
		{"closed here, without an operation", net.ErrClosed, "other tls - - - -"},
		{"closed pipe", io.ErrClosedPipe, "other tls - - - -"},
		{"timeout", op("read", os.ErrDeadlineExceeded), "other server - firewall - -"},
		{"deadline", context.DeadlineExceeded, "other server - firewall - -"},
		{"canceled", context.Canceled, "other server - - - -"},
	}
}

// Run requires the words of a column from explain, for each error as it is and wrapped.
func Run(t *testing.T, c Column, explain func(error) string) {
	t.Helper()
	for _, r := range table() {
		for _, err := range []error{r.err, fmt.Errorf("handshake: %w", r.err)} {
			if got, want := explain(err), strings.Fields(r.want)[c]; got != want {
				t.Errorf("%s (%v): got %s, want %s", r.name, err, got, want)
			}
		}
	}
}

// Bool returns the table's word for b.
func Bool(b bool) string {
	if b {
		return "true"
	}
	return "-"
}
