package meshapp

import (
	"context"
	"errors"
	"io"
	"net"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	pb "google.golang.org/grpc/interop/grpc_testing"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/reflection"
	"google.golang.org/grpc/status"

	"lictor/internal/test/kit/proccluster"
)

type grpcBackend struct {
	pb.UnimplementedTestServiceServer
}

func (grpcBackend) EmptyCall(context.Context, *pb.Empty) (*pb.Empty, error) { return &pb.Empty{}, nil }

func (grpcBackend) UnaryCall(ctx context.Context, r *pb.SimpleRequest) (*pb.SimpleResponse, error) {
	if r.ResponseStatus != nil { // a response that has only trailers
		return nil, status.Error(codes.Code(r.ResponseStatus.Code), r.ResponseStatus.Message)
	}
	return &pb.SimpleResponse{Payload: r.Payload}, grpc.SetTrailer(ctx, metadata.Pairs("x-trailer", "kept"))
}

func (grpcBackend) FullDuplexCall(stream pb.TestService_FullDuplexCallServer) error {
	for {
		r, err := stream.Recv()
		switch {
		case errors.Is(err, io.EOF):
			return nil
		case err != nil:
			return err
		case r.ResponseStatus != nil:
			return status.Error(codes.Code(r.ResponseStatus.Code), r.ResponseStatus.Message)
		}
		err = stream.Send(&pb.StreamingOutputCallResponse{Payload: r.Payload})
		if err != nil {
			return err
		}
	}
}

// StartGRPC serves grpc.testing.TestService and reflection on loopback until the test ends. UnaryCall and FullDuplexCall echo
// the payload, or fail with the requested status.
func StartGRPC(t proccluster.TB, options ...grpc.ServerOption) (port int) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	proccluster.Must(t, err)
	server := grpc.NewServer(options...)
	pb.RegisterTestServiceServer(server, grpcBackend{})
	reflection.Register(server)
	t.Cleanup(server.Stop)
	go func() { _ = server.Serve(l) }() // returns after Stop
	return l.Addr().(*net.TCPAddr).Port
}
