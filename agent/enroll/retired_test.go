package enroll

import (
	"context"
	"crypto/tls"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"lictor/internal/enrollment"
	"lictor/internal/foundation/pki"
)

func TestServerIsVerifiedAfterTheRetiredCAHasExpired(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const year = 365 * 24 * time.Hour
		old := newFounding().Authority
		signer := must(tls.X509KeyPair([]byte(old.Active.Cert), []byte(old.Active.Key)))
		time.Sleep(9 * year)
		active := newFounding().Authority
		root := must(pki.ParseCertificate(active.Active.Cert))
		link := must(pki.Sign(root, signer.Leaf, root.PublicKey, signer.PrivateKey))
		time.Sleep(2 * year)
		key, csr, _ := enrollment.NewKey()
		issued := must(active.Issue(&enrollment.Host{Node: "peer", Role: enrollment.RoleServer}, csr))
		pair := must(tls.X509KeyPair([]byte(issued.Certificate+link+old.Active.Cert), []byte(key)))

		h := openHost(t.TempDir())
		h.cfg.Dial = func(context.Context, string) (net.Conn, error) {
			conn, peer := net.Pipe()
			go func() {
				defer peer.Close()
				must(io.CopyN(io.Discard, peer, 1)) // the protocol byte
				_, _ = io.Copy(io.Discard, tls.Server(peer, &tls.Config{Certificates: []tls.Certificate{pair}, SessionTicketsDisabled: true}))
			}()
			return conn, nil
		}
		for name, q := range map[string]*request{"join token": {pin: enrollment.CAHash(signer.Leaf)}, "host that was off": {roots: old.Roots()}} {
			if conn, err := h.connect(t.Context(), q, "127.0.0.1:8300"); err != nil {
				t.Errorf("%s: %v", name, err)
			} else {
				conn.Close()
			}
		}
	})
}
