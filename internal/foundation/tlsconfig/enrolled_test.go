package tlsconfig

import (
	"crypto/tls"
	"crypto/x509"
	"testing"
	"time"
)

// newServerPair returns a server's certificate from a new CA, and that CA.
func newServerPair() (*tls.Certificate, []*x509.Certificate) {
	ca, leaf := must(NewCA(CAOptions{Valid: time.Hour})), AgentLeaf("server", "dc1", "consul")
	leaf.Valid = time.Hour
	pair := must(Issue(ca, leaf))
	return new(must(tls.X509KeyPair(pair.Cert, pair.Key))), must(Parse(ca.Cert))
}

func TestOnlyEnrolledRootsIdentifyAServer(t *testing.T) {
	c := Config{Datacenter: "dc1", Domain: "consul"}
	c.Protocols[RPC] = Settings{VerifyIncoming: true, VerifyOutgoing: true, VerifyName: true}
	s := must(Open(c))
	enrolled, roots := newServerPair()
	mesh, meshRoots := newServerPair()
	s.SetEnrolled(Enrolled{Pair: enrolled, RPCPair: enrolled, Roots: roots})
	s.TrustMeshCA(MeshCA{Roots: meshRoots, IsAgent: func(*x509.Certificate) bool { return true }})
	for pair, want := range map[*tls.Certificate]bool{enrolled: true, mesh: false} {
		peer := tls.ConnectionState{PeerCertificates: []*x509.Certificate{pair.Leaf}}
		if in, out := s.VerifyServer(&peer), s.Outgoing("").VerifyConnection(peer); (in == nil) != want || (out == nil) != want {
			t.Errorf("enrolled = %t: incoming %v, outgoing %v", want, in, out)
		}
	}
}
