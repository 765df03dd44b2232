package health

import (
	"cmp"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"strings"

	"lictor/internal/foundation/shorten"
)

// logFirstFailure logs a check's first failed run. A check starts as critical, so one that never passes has no change of status to log.
func (s *Scheduler) logFirstFailure(e *entry, r result) {
	d := e.Definition
	var attrs []any
	// An address can be a connection URL by mistake, and the dialer's error may then quote any part of its credentials.
	if err := connectionError(r); err != nil && !strings.ContainsAny(cmp.Or(d.TCP, d.UDP, d.GRPC, d.H2PING), "@?") {
		attrs = append(attrs, "error", shorten.WithEllipsis(err.Error(), 300))
	}
	if e.LogFirstFailure != nil {
		e.LogFirstFailure(attrs...)
		return
	}
	s.conf.Log.With("check", e.ID, "service", e.ServiceID).Info("check failed for the first time", attrs...)
}

// connectionError returns the part of a run's error that concerns the connection, or nil.
// The rest can quote a URL, a response or a command line, which may hold secrets.
func connectionError(r result) error {
	if r.unconnected {
		return r.err
	}
	if err, ok := errors.AsType[*net.OpError](r.err); ok {
		return err
	}
	if err, ok := errors.AsType[*net.DNSError](r.err); ok {
		return err
	}
	if err, ok := errors.AsType[*tls.CertificateVerificationError](r.err); ok {
		return err
	}
	if err, ok := errors.AsType[tls.RecordHeaderError](r.err); ok {
		return err
	}
	if err, ok := errors.AsType[net.Error](r.err); ok && err.Timeout() {
		return errors.New("timed out")
	}
	for _, err := range []error{http.ErrSchemeMismatch, io.EOF, io.ErrUnexpectedEOF} {
		if errors.Is(r.err, err) {
			return err
		}
	}
	return nil
}
