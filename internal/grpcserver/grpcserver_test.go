package grpcserver

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/emptypb"

	"lictor/internal/tlsconfig"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func TestSNIConnectionsReachOnlyTheirService(t *testing.T) {
	authority := must(tlsconfig.NewAuthority(tlsconfig.AuthorityOptions{Valid: time.Hour}))
	pair := must(tlsconfig.Issue(authority, tlsconfig.LeafOptions{Names: []string{"peer.test", "other.test"}, Valid: time.Hour}))
	cert, roots := must(tls.X509KeyPair(pair.Cert, pair.Key)), x509.NewCertPool()
	roots.AppendCertsFromPEM(authority.Cert)
	s := New(Config{
		TLS: &tls.Config{GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) { return nil, errors.New("no certificate") }},
		SNI: &SNIService{Name: "Peer", Matches: func(name string) bool { return name == "peer.test" },
			Certificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return &cert, nil }},
	})
	for _, name := range []string{"Peer", "Other"} {
		s.RegisterService(&grpc.ServiceDesc{ServiceName: name, Streams: []grpc.StreamDesc{{StreamName: "Call", ServerStreams: true,
			Handler: func(_ any, stream grpc.ServerStream) error { return stream.SendMsg(&emptypb.Empty{}) }}}}, nil)
	}
	l := must(net.Listen("tcp", "127.0.0.1:0"))
	go s.Serve(l)
	defer s.Stop()
	for _, tc := range []struct {
		serverName, method string
		want               codes.Code
	}{{"peer.test", "/Peer/Call", codes.OK}, {"peer.test", "/Other/Call", codes.PermissionDenied}, {"other.test", "/Peer/Call", codes.Unavailable}} {
		creds := credentials.NewTLS(&tls.Config{RootCAs: roots, ServerName: tc.serverName})
		conn := must(grpc.NewClient(l.Addr().String(), grpc.WithTransportCredentials(creds), grpc.WithNoProxy()))
		if err := conn.Invoke(t.Context(), tc.method, &emptypb.Empty{}, &emptypb.Empty{}); status.Code(err) != tc.want {
			t.Errorf("%+v: %v", tc, err)
		}
		conn.Close()
	}
}
