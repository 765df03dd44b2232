package transport

import (
	"bufio"
	"context"
	"errors"
	"net"

	"lictor/internal/consulwire"
	"lictor/internal/foundation/msgpackcheck"
	"lictor/internal/rpc"
)

// maxReply limits the size of a Consul server's reply.
const maxReply = 256 << 20

// roundTrip makes one RPC on a stream or a bootstrap connection.
func roundTrip(conn net.Conn, t rpc.Target, method string, args []byte) ([]byte, error) {
	request, err := consulwire.Encode(header{Seq: 1, ServiceMethod: method})
	if err != nil {
		return nil, err
	}
	// A read is always safe to retry, so it counts as not sent.
	broken := func(err error) error {
		return &rpc.ConnError{Target: t, Sent: consulwire.Methods[method].Write, Err: err}
	}
	if _, err := conn.Write(append(request, args...)); err != nil {
		return nil, broken(err)
	}
	reader := bufio.NewReader(conn)
	var h header
	if err := readHeader(reader, &h); err != nil {
		return nil, broken(err)
	}
	reply, err := consulwire.ReadValue(reader, maxReply)
	switch {
	case h.Error != "":
		return nil, consulwire.ServerError(h.Error)
	case errors.Is(err, msgpackcheck.ErrTooLarge) && !consulwire.Methods[method].Write: // no other server would do better
		return nil, rpc.Errorf(rpc.Internal, "reply to %s: %v", method, err)
	case err != nil:
		return nil, broken(err)
	}
	return reply, nil
}

// A BootstrapConn makes each RPC on a new connection without a client certificate, as an agent does to request one.
type BootstrapConn struct {
	Dial   DialFunc
	Target rpc.Target
}

// Call implements outbound.Conn.
func (c BootstrapConn) Call(ctx context.Context, method string, args []byte) ([]byte, error) {
	conn, release, err := dialOnce(ctx, c.Dial, c.Target, rpc.ProtocolConsulBootstrap)
	if err != nil {
		return nil, err
	}
	defer release()
	reply, err := roundTrip(conn, c.Target, method, args)
	if err != nil && ctx.Err() != nil {
		return nil, errors.Join(ctx.Err(), err)
	}
	return reply, err
}

// dialOnce opens a connection for one request. It is closed by release, or when ctx ends.
func dialOnce(ctx context.Context, dial DialFunc, t rpc.Target, protocol byte) (conn net.Conn, release func(), err error) {
	dialCtx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	if conn, err = dial(dialCtx, t, protocol); err != nil {
		return nil, nil, &rpc.ConnError{Target: t, Err: err}
	}
	stop := context.AfterFunc(ctx, func() { conn.Close() })
	return conn, func() { stop(); conn.Close() }, nil
}
