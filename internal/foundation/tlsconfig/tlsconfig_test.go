package tlsconfig

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"lictor/internal/foundation/pki"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func issue(ca Pair, kind, dc string) Pair {
	l := AgentLeaf(kind, dc, "consul")
	l.Valid = time.Hour
	return must(Issue(ca, l))
}

func newTestCA() Pair { return must(NewCA(CAOptions{Valid: time.Hour})) }

// writeFiles writes the CA certificate and key pair to dir and returns Settings that name them.
func writeFiles(t *testing.T, dir string, ca, pair Pair) Settings {
	t.Helper()
	s := Settings{CAFile: filepath.Join(dir, "ca.pem"), CertFile: filepath.Join(dir, "cert.pem"), KeyFile: filepath.Join(dir, "key.pem")}
	for name, text := range map[string][]byte{s.CAFile: ca.Cert, s.CertFile: pair.Cert, s.KeyFile: pair.Key} {
		if err := os.WriteFile(name, text, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return s
}

func testConfig(s Settings) Config {
	return Config{Protocols: [numProtocols]Settings{s, s, s}, Datacenter: "dc1", Domain: "consul"}
}

// handshake connects the two configurations and returns the server's connection state and each side's error.
func handshake(server, client *tls.Config) (state tls.ConnectionState, serverErr, clientErr error) {
	a, b := net.Pipe()
	defer a.Close()
	defer b.Close()
	out := make(chan error, 1)
	s := tls.Server(a, server)
	go func() {
		err := s.Handshake()
		if err == nil {
			_, err = s.Write([]byte{1})
		}
		out <- err
		if err != nil {
			a.Close()
		}
	}()
	c := tls.Client(b, client)
	clientErr = c.Handshake()
	if clientErr == nil {
		_, clientErr = c.Read(make([]byte, 1))
	}
	b.Close()
	serverErr = <-out
	return s.ConnectionState(), serverErr, clientErr
}

func TestPeerVerification(t *testing.T) {
	ca, otherCA := newTestCA(), newTestCA()
	verified := func(s Settings) Settings {
		s.VerifyIncoming, s.VerifyOutgoing, s.VerifyName = true, true, true
		return s
	}
	open := func(pair, ca Pair) *Store {
		return must(Open(testConfig(verified(writeFiles(t, t.TempDir(), ca, pair)))))
	}
	server := open(issue(ca, "server", "dc1"), ca)
	for name, c := range map[string]struct {
		dialer             *Store
		connects, isServer bool
	}{
		"a server":                        {dialer: open(issue(ca, "server", "dc1"), ca), connects: true, isServer: true},
		"a client":                        {dialer: open(issue(ca, "client", "dc1"), ca), connects: true},
		"a server in another datacenter":  {dialer: open(issue(ca, "server", "dc2"), ca), connects: true},
		"a server signed by another CA":   {dialer: open(issue(otherCA, "server", "dc1"), ca)},
		"a server that trusts another CA": {dialer: open(issue(ca, "server", "dc1"), otherCA)},
	} {
		state, serverErr, clientErr := handshake(server.Incoming(RPC), c.dialer.Outgoing(""))
		if connected := serverErr == nil && clientErr == nil; connected != c.connects {
			t.Errorf("%s: %v, %v", name, serverErr, clientErr)
			continue
		}
		if err := server.VerifyServer(&state); c.connects && (err == nil) != c.isServer {
			t.Errorf("%s: unexpected VerifyServer result: %v", name, err)
		}
	}
	client := open(issue(ca, "client", "dc1"), ca)
	if _, _, err := handshake(client.Incoming(RPC), server.Outgoing("")); err == nil {
		t.Error("dialer accepted a client certificate as a server certificate")
	}
	if err := server.VerifyServer(nil); !errors.Is(err, ErrNotServer) {
		t.Errorf("plaintext: %v", err)
	}
	if _, err, _ := handshake(server.Incoming(HTTPS), &tls.Config{InsecureSkipVerify: true}); err == nil {
		t.Error("HTTPS accepted a client without a certificate")
	}
}

// The dialer verifies the server name but does not send it, because SNI is not encrypted.
func TestSNIIsNotSent(t *testing.T) {
	ca := newTestCA()
	s := writeFiles(t, t.TempDir(), ca, issue(ca, "server", "dc1"))
	s.VerifyIncoming, s.VerifyOutgoing, s.VerifyName = true, true, true
	store := must(Open(testConfig(s)))
	state, a, b := handshake(store.Incoming(RPC), store.Outgoing("dc1"))
	if a != nil || b != nil || state.ServerName != "" {
		t.Errorf("%q was sent: %v, %v", state.ServerName, a, b)
	}
}

// Only servers may gossip over TLS, regardless of the verify settings.
func TestGossipRequiresServerCertificates(t *testing.T) {
	ca, otherCA := newTestCA(), newTestCA()
	open := func(pair, ca Pair) *Store { return must(Open(testConfig(writeFiles(t, t.TempDir(), ca, pair)))) }
	server := open(issue(ca, "server", "dc1"), ca)
	wildcard := AgentLeaf("server", "dc1", "consul")
	wildcard.Valid, wildcard.Names = time.Hour, []string{"server.*.consul", "server.consul", "server.a.b.consul", "xserver.dc1.consul", "server.dc1.consulx"}
	for name, c := range map[string]struct {
		pair     Pair
		ca       Pair
		incoming bool // accepted as a connecting peer
		dialAny  bool // accepted when dialed as a server of any datacenter
		dialDC2  bool // accepted when dialed as a server of dc2
	}{
		"a server":                       {issue(ca, "server", "dc1"), ca, true, true, false},
		"a server in another datacenter": {issue(ca, "server", "dc2"), ca, true, true, true},
		"a client":                       {issue(ca, "client", "dc2"), ca, false, false, false},
		"a server signed by another CA":  {issue(otherCA, "server", "dc2"), ca, false, false, false},
		"names that are nearly right":    {must(Issue(ca, wildcard)), ca, false, false, false},
	} {
		other := open(c.pair, c.ca)
		state, serverErr, clientErr := handshake(server.Incoming(RPC), must(other.OutgoingGossip("dc1")))
		accepted := serverErr == nil && clientErr == nil && server.VerifyGossip(&state) == nil
		if accepted != c.incoming {
			t.Errorf("%s is accepted: %v (%v, %v)", name, accepted, serverErr, clientErr)
		}
		for dc, want := range map[string]bool{"": c.dialAny, "dc2": c.dialDC2} {
			if _, _, err := handshake(other.Incoming(RPC), must(server.OutgoingGossip(dc))); (err == nil) != want {
				t.Errorf("%s is dialled as a server of %q: %v", name, dc, err)
			}
		}
	}
	if _, _, err := handshake(server.Incoming(RPC), &tls.Config{InsecureSkipVerify: true}); err != nil {
		t.Errorf("RPC handshake without a client certificate: %v", err)
	}
	if err := server.VerifyGossip(&tls.ConnectionState{}); !errors.Is(err, ErrNotAnyServer) {
		t.Errorf("without a certificate: %v", err)
	}
	bare := must(Open(testConfig(Settings{})))
	if _, err := bare.OutgoingGossip(""); err == nil {
		t.Error("an agent without a certificate gossips over TLS")
	}
}

// A server certificate may chain through an intermediate CA.
func TestIntermediates(t *testing.T) {
	root := newTestCA()
	intermediate := must(newIntermediate(root))
	leaf := issue(intermediate, "server", "dc1")
	leaf.Cert = append(leaf.Cert, intermediate.Cert...)
	dir := t.TempDir()
	s := writeFiles(t, dir, root, leaf)
	s.VerifyIncoming, s.VerifyOutgoing, s.VerifyName = true, true, true
	store := must(Open(testConfig(s)))
	state, a, b := handshake(store.Incoming(RPC), store.Outgoing(""))
	if err := errors.Join(a, b, store.VerifyServer(&state)); err != nil {
		t.Error(err)
	}
}

// newIntermediate returns an intermediate CA signed by root.
func newIntermediate(root Pair) (Pair, error) {
	parent := must(Parse(root.Cert))[0]
	signer := must(tls.X509KeyPair(root.Cert, root.Key))
	t := &x509.Certificate{SerialNumber: pki.NewSerial(), NotBefore: time.Now().Add(-time.Minute), NotAfter: time.Now().Add(time.Hour), IsCA: true,
		BasicConstraintsValid: true, KeyUsage: x509.KeyUsageCertSign}
	t.Subject.CommonName = "intermediate"
	return sign(t, &tls.Certificate{Leaf: parent, PrivateKey: signer.PrivateKey})
}

// A certificate from the mesh CA never identifies a server, whatever names it has.
func TestSignedForClientsIsNoServer(t *testing.T) {
	ca, mesh := newTestCA(), newTestCA()
	s := writeFiles(t, t.TempDir(), ca, issue(ca, "server", "dc1"))
	s.VerifyIncoming, s.VerifyOutgoing, s.VerifyName = true, true, true
	server := must(Open(testConfig(s)))
	server.TrustMeshCA(MeshCA{Roots: must(Parse(mesh.Cert)), IsAgent: func(*x509.Certificate) bool { return true }})
	forged := writeFiles(t, t.TempDir(), ca, issue(mesh, "server", "dc1"))
	forged.VerifyOutgoing = true
	state, a, b := handshake(server.Incoming(RPC), must(Open(testConfig(forged))).Outgoing(""))
	if err := errors.Join(a, b); err != nil {
		t.Fatal(err)
	}
	if err := server.VerifyServer(&state); !errors.Is(err, ErrNotServer) {
		t.Errorf("VerifyServer = %v, want ErrNotServer", err)
	}
}

// Servers and auto-encrypt clients accept only agent certificates from the mesh CA, but any certificate from ca_file.
func TestMeshCAIsTrustedOnlyForAgents(t *testing.T) {
	fileCA, mesh := newTestCA(), newTestCA()
	trusted := MeshCA{Roots: must(Parse(mesh.Cert)), IsAgent: func(c *x509.Certificate) bool { return c.Subject.CommonName == "client.dc1.consul" }}
	s := writeFiles(t, t.TempDir(), fileCA, issue(fileCA, "server", "dc1"))
	s.VerifyIncoming = true
	server, client := must(Open(testConfig(s))), must(Open(testConfig(s)))
	server.TrustMeshCA(trusted)
	client.SetAutoCert(&AutoCert{Pair: server.current.Load().pair(RPC), MeshCA: trusted})
	s.VerifyIncoming = false
	lenient := must(Open(testConfig(s)))
	lenient.TrustMeshCA(trusted)
	for name, c := range map[string]struct {
		pair     Pair
		connects bool
	}{
		"an agent":                    {issue(mesh, "client", "dc1"), true},
		"a service":                   {issue(mesh, "cli", "dc1"), false},
		"a service signed by ca_file": {issue(fileCA, "cli", "dc1"), true},
	} {
		pair := must(tls.X509KeyPair(c.pair.Cert, c.pair.Key))
		// Send the certificate regardless of which CAs the server lists.
		dial := &tls.Config{InsecureSkipVerify: true, GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &pair, nil }}
		for listener, config := range map[string]*tls.Config{
			"a server's HTTPS": server.Incoming(HTTPS), "a server's RPC": server.Incoming(RPC), "a client's HTTPS": client.Incoming(HTTPS),
			"RPC without verify_incoming": lenient.Incoming(RPC),
		} {
			_, serverErr, clientErr := handshake(config, dial)
			if connected := serverErr == nil && clientErr == nil; connected != c.connects || !connected && !errors.Is(serverErr, ErrNotAgent) {
				t.Errorf("%s connecting to %s: %v, %v", name, listener, serverErr, clientErr)
			}
		}
		if _, err, _ := handshake(server.IncomingUnauthenticated(), dial); err != nil {
			t.Errorf("%s on the unauthenticated listener: %v", name, err)
		}
	}
}

func TestRefreshLoadsOnlyValidFiles(t *testing.T) {
	ca, dir := newTestCA(), t.TempDir()
	s := writeFiles(t, dir, ca, issue(ca, "server", "dc1"))
	s.VerifyOutgoing = true
	store := must(Open(testConfig(s)))
	in, out := store.Incoming(HTTPS), store.Incoming(RPC)
	serial := func(c *tls.Config) string {
		var seen string
		handshake(c, &tls.Config{InsecureSkipVerify: true, VerifyConnection: func(s tls.ConnectionState) error {
			seen = s.PeerCertificates[0].SerialNumber.String()
			return nil
		}})
		return seen
	}
	before := serial(in)
	if changed, err := store.Refresh(); changed || err != nil {
		t.Errorf("nothing has changed: %v, %v", changed, err)
	}
	if err := os.WriteFile(s.CertFile, []byte("no certificate"), 0o600); err != nil {
		t.Fatal(err)
	}
	if changed, err := store.Refresh(); !changed || err == nil || !strings.Contains(err.Error(), "tls.internal_rpc.cert_file") {
		t.Errorf("invalid certificate file: %v, %v", changed, err)
	}
	if serial(in) != before || serial(out) != before {
		t.Error("the previous certificate is no longer in use")
	}
	if changed, _ := store.Refresh(); changed {
		t.Error("Refresh reported the same change twice")
	}
	writeFiles(t, dir, ca, issue(ca, "server", "dc1"))
	if changed, err := store.Refresh(); !changed || err != nil {
		t.Errorf("new files: %v, %v", changed, err)
	}
	if now := serial(in); now == before || serial(out) != now {
		t.Error("the new certificate is not in use")
	}
}

// Kubernetes mounts files through a symbolic link to a sibling directory, and replaces the link on updates.
func TestCAPathWithSymlinks(t *testing.T) {
	dir, ca, next := t.TempDir(), newTestCA(), newTestCA()
	s := writeFiles(t, t.TempDir(), ca, issue(ca, "server", "dc1"))
	s.CAFile, s.CAPath, s.VerifyOutgoing = "", dir, true
	inDir := func(name string) string { return filepath.Join(dir, name) }
	for version, pair := range map[string]Pair{"..1": ca, "..2": next} {
		if err := errors.Join(os.Mkdir(inDir(version), 0o755), os.WriteFile(inDir(version+"/ca.pem"), pair.Cert, 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	if err := errors.Join(os.Symlink("..1", inDir("..data")), os.Symlink("..data/ca.pem", inDir("ca.pem"))); err != nil {
		t.Fatal(err)
	}
	store, err := Open(testConfig(s))
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(inDir("..2/ca.pem"), ca.Cert, 0o600); err != nil { // in place, changing the size or modification time
		t.Fatal(err)
	}
	if changed, err := store.Refresh(); !changed || err != nil {
		t.Errorf("after changing a nested file: %v, %v", changed, err)
	}
}

func TestErrorsNameTheConfigKey(t *testing.T) {
	ca := newTestCA()
	good := writeFiles(t, t.TempDir(), ca, issue(ca, "server", "dc1"))
	for want, change := range map[string]func(*Settings){
		"tls.https.ca_file":           func(s *Settings) { s.CAFile = "/does/not/exist" },
		"tls.https.ca_path":           func(s *Settings) { s.CAFile, s.CAPath = "", t.TempDir() },
		"tls.https.cert_file":         func(s *Settings) { s.KeyFile = s.CertFile },
		"tls.https.tls_min_version":   func(s *Settings) { s.MinVersion = "TLSv1_9" },
		"tls.https.tls_cipher_suites": func(s *Settings) { s.CipherSuites = "TLS_RSA_WITH_RC4_128_SHA" },
	} {
		c := testConfig(good)
		change(&c.Protocols[HTTPS])
		if _, err := Open(c); err == nil || !strings.HasPrefix(err.Error(), want+":") {
			t.Errorf("%s: %v", want, err)
		}
	}
}

func TestVersionsAndSuites(t *testing.T) {
	ca := newTestCA()
	s := writeFiles(t, t.TempDir(), ca, issue(ca, "server", "dc1"))
	s.MinVersion, s.CipherSuites = "TLSv1_2", "TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384"
	store := must(Open(testConfig(s)))
	state, a, b := handshake(store.Incoming(HTTPS), &tls.Config{InsecureSkipVerify: true, MaxVersion: tls.VersionTLS12})
	if a != nil || b != nil || state.CipherSuite != tls.TLS_ECDHE_ECDSA_WITH_AES_256_GCM_SHA384 {
		t.Errorf("suite %x, %v, %v", state.CipherSuite, a, b)
	}
	s.MinVersion = "TLSv1_3"
	if _, err, _ := handshake(must(Open(testConfig(s))).Incoming(HTTPS), &tls.Config{InsecureSkipVerify: true, MaxVersion: tls.VersionTLS12}); err == nil {
		t.Error("an older version was accepted")
	}
}

func FuzzParse(f *testing.F) {
	f.Add(newTestCA().Cert)
	f.Add([]byte("-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n"))
	f.Fuzz(func(t *testing.T, text []byte) {
		if all, err := Parse(text); err == nil && len(all) == 0 {
			t.Error("Parse returned neither certificates nor an error")
		}
	})
}

func TestExpiredCertificateDoesNotReplaceValidOne(t *testing.T) {
	var old Pair
	synctest.Test(t, func(*testing.T) { old = issue(newTestCA(), "server", "dc1") }) // the fake clock is in the year 2000
	ca := newTestCA()
	expired := testConfig(writeFiles(t, t.TempDir(), ca, old))
	valid := testConfig(writeFiles(t, t.TempDir(), ca, issue(ca, "server", "dc1")))
	s := must(Open(expired))
	for _, c := range []Config{expired, valid} { // an agent whose certificate has expired can still reload
		if err := s.Load(c); err != nil {
			t.Fatal(err)
		}
	}
	err := s.Load(expired)
	if at, _ := s.Expires(); err == nil || at.Before(time.Now()) {
		t.Errorf("the error is %v, and the certificate in use expires at %s", err, at)
	}
}
