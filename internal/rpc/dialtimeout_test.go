package rpc

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"io"
	"log/slog"
	"net"
	"testing"
	"time"

	"lictor/internal/foundation/problem"
)

// A write that times out still uses a TLS sequence number, so the server cannot decrypt the alert with which the client closes.
func TestDialThatTimesOutAfterTLSIsNoProblem(t *testing.T) {
	public, key, _ := ed25519.GenerateKey(rand.Reader)
	der, err := x509.CreateCertificate(rand.Reader, &x509.Certificate{}, &x509.Certificate{}, public, key)
	if err != nil {
		t.Fatal(err)
	}
	near, far := net.Pipe()
	defer far.Close()
	go func() {
		client := tls.Client(near, &tls.Config{InsecureSkipVerify: true})
		defer client.Close()
		if client.Handshake() == nil {
			client.SetWriteDeadline(time.Unix(1, 0))
			client.Write([]byte{0})
		}
	}()
	server := tls.Server(far, &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: key}}, SessionTicketsDisabled: true})
	if err := server.Handshake(); err != nil {
		t.Fatal(err)
	}
	_, err = io.ReadFull(server, make([]byte, 1))

	log := slog.New(slog.DiscardHandler)
	problems := problem.NewTracker(log, problem.Kinds())
	defer problems.Stop()
	m := &Mux{log: log, limits: Limits{Problems: problems}}
	m.reportRefusal(far.RemoteAddr(), err)
	if listed := problems.List(); len(listed) > 0 {
		t.Errorf("got the problems %+v, want none", listed)
	}
}
