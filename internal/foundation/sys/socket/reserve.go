package socket

import "net"

// A Priority says how far a listener's connections may reach into the file descriptors that the process reserves for itself.
type Priority int

const (
	// Client connections leave the whole reserve free.
	Client Priority = iota
	// Cluster connections, which carry Raft and gossip, leave half of it free.
	Cluster
)

// maxReserve limits the reserve, which is otherwise an eighth of the process's limit.
const maxReserve = 128

// ReserveDescriptors returns a listener that closes new connections while the process is nearly out of file descriptors. A server
// needs those for log segments, snapshots and connections to its peers. It has no effect on Windows.
func ReserveDescriptors(l net.Listener, p Priority) net.Listener { return reservingListener{l, p} }

type reservingListener struct {
	net.Listener
	priority Priority
}

// Accept implements net.Listener. A new descriptor has the lowest free number, so the reserve is the highest numbers and nothing
// needs to be counted.
func (l reservingListener) Accept() (net.Conn, error) {
	for {
		conn, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		descriptor, limit, known := descriptorOf(conn)
		reserve := min(limit/8, maxReserve)
		if l.priority == Cluster {
			reserve /= 2
		}
		if !known || descriptor < limit-reserve {
			return conn, nil
		}
		_ = conn.Close() // it was never used
	}
}
