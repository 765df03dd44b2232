package apiclient

import (
	"crypto/tls"
	"errors"
	"net/http"
	"sync/atomic"
)

// A reloadingTransport reads the CA files again when the agent's certificate fails verification, so that a long-running command
// continues across a CA rotation. It never replaces roots that work.
type reloadingTransport struct {
	files   TLS
	current atomic.Pointer[http.Transport]
}

func newReloadingTransport(first *http.Transport, files TLS) *reloadingTransport {
	t := &reloadingTransport{files: files}
	t.current.Store(first)
	return t
}

// RoundTrip implements http.RoundTripper. Nothing is sent after a failed handshake, so a retry is safe for writes too.
func (t *reloadingTransport) RoundTrip(req *http.Request) (*http.Response, error) {
	used := t.current.Load()
	res, err := used.RoundTrip(req)
	if _, untrusted := errors.AsType[*tls.CertificateVerificationError](err); !untrusted || !t.reload(used) {
		return res, err
	}
	if req.Body != nil {
		if req.GetBody == nil {
			return nil, err
		}
		req = req.Clone(req.Context())
		if req.Body, err = req.GetBody(); err != nil {
			return nil, err
		}
	}
	return t.current.Load().RoundTrip(req)
}

// reload replaces a transport if the files have other roots, and reports whether they have.
func (t *reloadingTransport) reload(old *http.Transport) bool {
	roots, err := t.files.roots()
	if err != nil || roots.Equal(old.TLSClientConfig.RootCAs) {
		return false
	}
	next := old.Clone()
	next.TLSClientConfig.RootCAs = roots
	if t.current.CompareAndSwap(old, next) {
		old.CloseIdleConnections()
	}
	return true
}

// CloseIdleConnections is called by http.Client.
func (t *reloadingTransport) CloseIdleConnections() { t.current.Load().CloseIdleConnections() }
