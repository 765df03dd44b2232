package relay

import "net"

// A Wrapper is embedded by types that wrap a connection, so that Socket and half-closes still reach it.
type Wrapper struct{ net.Conn }

// NetConn returns the wrapped connection.
func (w Wrapper) NetConn() net.Conn { return w.Conn }

// CloseWrite half-closes the connection.
func (w Wrapper) CloseWrite() error { return w.Conn.(halfCloser).CloseWrite() }
