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

// Accept implements net.Listener.
func (l reservingListener) Accept() (net.Conn, error) {
	for {
		conn, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		if FreeDescriptors(conn, l.priority) > 0 {
			return conn, nil
		}
		_ = conn.Close() // it was never used
	}
}

// FreeDescriptors returns the number of descriptors from that of a new connection up to the reserve. A new descriptor has the lowest
// free number, so the reserve is the highest numbers and nothing needs to be counted.
func FreeDescriptors(conn net.Conn, p Priority) int {
	const plenty = 1 << 24
	descriptor, limit, known := descriptorOf(conn)
	if !known {
		return plenty
	}
	reserve := min(limit/8, maxReserve)
	if p == Cluster {
		reserve /= 2
	}
	return int(min(max(limit-reserve, descriptor)-descriptor, plenty))
}
