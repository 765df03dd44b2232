package transport

import "net"

// Track wraps a listener that another server uses, so that ClosePlaintext and Stop close its connections too.
func (s *Server) Track(l net.Listener) net.Listener { return trackedListener{l, s} }

type trackedListener struct {
	net.Listener
	server *Server
}

func (l trackedListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	c := newConnection(&l.server.config, conn)
	if !l.server.track(c) {
		c.close()
		return nil, net.ErrClosed
	}
	return &trackedConn{conn, func() { l.server.untrack(c) }}, nil
}

type trackedConn struct {
	net.Conn
	untrack func()
}

func (c *trackedConn) Close() error {
	c.untrack()
	return c.Conn.Close()
}
