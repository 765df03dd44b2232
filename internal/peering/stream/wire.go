package stream

import (
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"time"

	"lictor/internal/rpc"
)

//go:generate go tool msgp -o wire_gen.go -tests=false -io=false -unexported

// Frame size limits before and after authentication, in bytes.
const (
	maxHello  = 16 << 10
	maxUpdate = 2 << 20
)

// Operations of a hello.
const (
	opRedeem    = "redeem"
	opStream    = "stream"
	opTerminate = "terminate"
)

// The acceptor replies to a hello with one of these strings. After accepting opStream, both sides send updates.
const (
	accepted    = "accepted"
	denied      = "denied"
	deleted     = "deleted"
	unavailable = "unavailable" // try another server
)

// A hello is the dialer's first frame.
type hello struct {
	Operation, PeerID         string
	TokenSecret, StreamSecret string
	Datacenter, Certificate   string
}

// An update carries changes of the sender's exported services. An empty update is a heartbeat.
type update struct {
	HasServices bool
	Services    []string // all exported services
	Put         [][]byte // encoded peering.Instance values, so that their size can be checked before decoding
	Delete      []string // by peering.Instance.Key
	Synced      bool     // every exported instance has been sent on this stream
	Addresses   []string // of the acceptor's servers

	Gateways int         `msg:"Gateways,omitempty"` // how many of Addresses, from the first, are those of mesh gateways
	Mesh     *meshUpdate `msg:"Mesh,omitempty"`
	Names    *namesDelta `msg:"Names,omitempty"` // instead of Services, for a peer that has sent Mesh on this stream
}

// A namesDelta changes the last list of exported services on a stream.
type namesDelta struct{ Add, Remove []string }

// A meshUpdate carries changes of the sender's mesh. Its values are encoded, so that their number and size can be checked before decoding.
type meshUpdate struct {
	HasPeer  bool     // Trust and Gateways replace the earlier ones
	Trust    []byte   // a catalog.PeerTrust, or nothing if the sender's CA is not initialized
	Gateways [][]byte // catalog.PeerGateway values
	Put      [][]byte // catalog.PeerService values
	Delete   []string // by name
}

// writeFrame sends one frame. Concurrent calls are safe on a TLS connection.
//
//	+--------------------------+-------------+
//	| length (4, big-endian)   | MessagePack |
//	+--------------------------+-------------+
func writeFrame(conn net.Conn, message any) error {
	b, err := rpc.Append(make([]byte, 4), message)
	if err != nil {
		return err
	}
	binary.BigEndian.PutUint32(b, uint32(len(b)-4))
	defer closeAfter(conn, silenceTimeout).Stop()
	_, err = conn.Write(b)
	return err
}

// closeAfter stands in for a deadline, which the gRPC server may clear after handing over the connection.
func closeAfter(conn net.Conn, timeout time.Duration) *time.Timer {
	return time.AfterFunc(timeout, func() { conn.Close() })
}

func readFrame(conn net.Conn, message any, limit uint32, timeout time.Duration) (err error) {
	timer := closeAfter(conn, timeout)
	defer func() {
		if !timer.Stop() {
			err = fmt.Errorf("no message from the peer for %s", timeout)
		}
	}()
	var size uint32
	if err := binary.Read(conn, binary.BigEndian, &size); err != nil {
		return err
	}
	if size > limit {
		return fmt.Errorf("frame of %d bytes exceeds the limit of %d", size, limit)
	}
	b := make([]byte, size)
	if _, err := io.ReadFull(conn, b); err != nil {
		return err
	}
	return rpc.Decode(b, message)
}
