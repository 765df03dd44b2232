//go:build e2e && linux

package envoy

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"

	"golang.org/x/net/websocket"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	pb "google.golang.org/grpc/interop/grpc_testing"
	"google.golang.org/grpc/status"
)

func httpRequestsWith(header http.Header) protocol {
	return protocol{"HTTP requests", "api", func(conn net.Conn) (echo, func(), error) {
		reader := bufio.NewReader(conn)
		return func(message string) (string, error) { return post(conn, reader, header, message) }, nil, nil
	}}
}

func post(conn net.Conn, reader *bufio.Reader, header http.Header, message string) (string, error) {
	request, err := http.NewRequest("POST", "http://api.example/", strings.NewReader(message))
	if err != nil {
		return "", err
	}
	request.Header = header
	if err := request.Write(conn); err != nil {
		return "", err
	}
	response, err := http.ReadResponse(reader, request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	switch {
	case err != nil:
	case response.StatusCode == http.StatusForbidden || response.StatusCode == http.StatusUnauthorized:
		err = fmt.Errorf("%w: %s", errDenied, body)
	case response.StatusCode != http.StatusOK:
		err = fmt.Errorf("%s: %s", response.Status, body)
	case response.Close:
		err = errDraining
	}
	return string(body), err
}

func startTCP(conn net.Conn) (echo, func(), error) { return echoOver(conn), nil, nil }

func startWebSocket(conn net.Conn) (echo, func(), error) {
	config, err := websocket.NewConfig("ws://api.example/", "http://web.example/")
	if err != nil {
		return nil, nil, err
	}
	socket, err := websocket.NewClient(config, conn)
	return echoOver(socket), nil, err
}

func echoOver(stream io.ReadWriter) echo {
	return func(message string) (string, error) {
		if _, err := io.WriteString(stream, message); err != nil {
			return "", err
		}
		response := make([]byte, len(message))
		_, err := io.ReadFull(stream, response)
		return string(response), err
	}
}

// grpcOver returns a client that cannot replace its connection.
func grpcOver(conn net.Conn) (*grpc.ClientConn, error) {
	unused := make(chan net.Conn, 1)
	unused <- conn
	close(unused)
	return grpc.NewClient("passthrough:///rpc.example", grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithDisableRetry(),
		grpc.WithContextDialer(func(context.Context, string) (net.Conn, error) {
			if conn, ok := <-unused; ok {
				return conn, nil
			}
			return nil, errors.New("the proxy has closed the connection")
		}))
}

func startGRPCCalls(conn net.Conn) (echo, func(), error) {
	client, err := grpcOver(conn)
	if err != nil {
		return nil, nil, err
	}
	return func(message string) (string, error) {
		response, err := pb.NewTestServiceClient(client).UnaryCall(context.Background(), &pb.SimpleRequest{Payload: &pb.Payload{Body: []byte(message)}})
		if status.Code(err) == codes.PermissionDenied {
			err = errors.Join(errDenied, err)
		}
		return string(response.GetPayload().GetBody()), err
	}, func() { client.Close() }, nil
}

func startGRPCStream(conn net.Conn) (echo, func(), error) {
	client, err := grpcOver(conn)
	if err != nil {
		return nil, nil, err
	}
	stream, err := pb.NewTestServiceClient(client).FullDuplexCall(context.Background())
	if err != nil {
		return nil, nil, errors.Join(err, client.Close())
	}
	return func(message string) (string, error) {
		stream.Send(&pb.StreamingOutputCallRequest{Payload: &pb.Payload{Body: []byte(message)}}) // Recv returns the cause of a failure
		response, err := stream.Recv()
		return string(response.GetPayload().GetBody()), err
	}, func() { client.Close() }, nil
}
