package gossip

import (
	"errors"
	"time"
)

// Packet-over-TCP framing. The sender dials one connection per destination and starts with a byte that starts no memberlist
// message. The receiver acknowledges each packet, so the sender detects a dead connection within seconds and redials. Packets are
// never retransmitted, because memberlist tolerates loss.
//
//	0     1          3
//	+-----+----------+----- ... -----+----------+----- ... -----+
//	| 'P' | length   | packet        | length   | packet        | ...   sender
//	+-----+----------+----- ... -----+----------+----- ... -----+
//	+-----+-----+
//	| 'A' | 'A' | ...                                                   receiver, one per packet
//	+-----+-----+
//
// Consul's framing, which only connections through mesh gateways use, has no first byte and no acknowledgements.
//
//	0                   4
//	+-------------------+----- ... -----+
//	| length            | packet        | ...                           sender
//	+-------------------+----- ... -----+
const (
	packetStream     = 'P'
	packetAck        = 'A'
	frameHeaderSize  = 2
	consulHeaderSize = 4
	// maxFrame is the largest packet in bytes. memberlist sends at most 1400 bytes, plus encryption overhead.
	maxFrame = 8 << 10
	// maxQueued is the length of a send queue. A full queue drops its oldest packet.
	maxQueued = 64
	// maxBatch is the size in bytes at which a batch is written without adding more packets.
	maxBatch = 16 << 10
)

const (
	// Limits on outbound packet connections: in total, and to addresses of non-members.
	maxSenders          = 1024
	maxNonMemberSenders = 16
	// Limits on inbound packet connections: in total, and per source IP or certificate, which several servers may share.
	maxInbound      = 1024
	maxInboundPerIP = 64

	// dialTimeout includes the TLS handshake.
	dialTimeout = 5 * time.Second
	// ackTimeout limits both a write and the wait for its acknowledgement.
	ackTimeout = 5 * time.Second
	// memberIdleTimeout exceeds a probe cycle in a WAN of 300 servers, because a redial would count toward a probe's round-trip
	// time.
	memberIdleTimeout    = 30 * time.Minute
	nonMemberIdleTimeout = 10 * time.Second

	redialMin = 250 * time.Millisecond
	redialMax = 4 * time.Second
)

var (
	errFrame        = errors.New("malformed gossip packet frame")
	errAckTimeout   = errors.New("timed out waiting for packet acknowledgement")
	errTooManyConns = errors.New("too many gossip packet connections")
)
