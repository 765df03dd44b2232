// Package gossipmsg builds valid and malformed memberlist and serf messages for tests.
package gossipmsg

import (
	"bytes"
	"compress/lzw"
	"encoding/binary"
	"io"
	"net"
	"strings"
	"time"

	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/hashicorp/memberlist"
)

// Ping is the type byte of a memberlist ping.
const Ping = 0

// Other message types, and the limits that gossip/validate must enforce.
const (
	msgAck            = 2
	msgAlive          = 4
	msgPushPull       = 6
	msgCompound       = 7
	msgUser           = 8
	msgCompress       = 9
	msgError          = 13
	serfLeave         = 0
	serfJoin          = 1
	serfQuery         = 4
	serfQueryResponse = 5
	serfKeyResponse   = 8
	maxPacketBytes    = 64 << 10
	maxName           = 1024
)

// Encode returns a type byte followed by the bodies: byte slices verbatim, other values as MessagePack.
func Encode(kind byte, bodies ...any) []byte {
	buf := bytes.NewBuffer([]byte{kind})
	for _, body := range bodies {
		if raw, ok := body.([]byte); ok {
			buf.Write(raw)
			continue
		}
		if err := codec.NewEncoder(buf, &codec.MsgpackHandle{}).Encode(body); err != nil {
			panic(err)
		}
	}
	return buf.Bytes()
}

// Compress wraps a message in a compressed message.
func Compress(plain []byte) []byte {
	var buf bytes.Buffer
	w := lzw.NewWriter(&buf, lzw.LSB, 8)
	w.Write(plain)
	w.Close()
	return Encode(msgCompress, map[string]any{"Algo": 0, "Buf": buf.Bytes()})
}

// Compound wraps messages in a compound message.
func Compound(parts ...[]byte) []byte {
	out := []byte{msgCompound, byte(len(parts))}
	for _, p := range parts {
		out = binary.BigEndian.AppendUint16(out, uint16(len(p)))
	}
	return append(out, bytes.Join(parts, nil)...)
}

// Query returns a serf query.
func Query(name string, payload []byte, filters ...[]byte) []byte {
	body := Encode(serfQuery, map[string]any{
		"LTime": 1 << 40, "ID": 1, "Name": name, "Payload": payload, "Filters": filters, "Timeout": int64(time.Second),
	})
	return Encode(msgUser, body)
}

// PushPull returns a push/pull message that declares the given member count and user state length.
func PushPull(nodes, user int, members ...any) []byte {
	header := map[string]any{"Nodes": nodes, "UserStateLen": user, "Join": true}
	return Encode(msgPushPull, append([]any{header}, members...)...)
}

// Member returns a push/pull member with the given protocol versions.
func Member(vsn []byte) any {
	return map[string]any{"Name": "evil", "Addr": []byte{1, 2, 3, 4}, "Port": 1, "Vsn": vsn}
}

func intent(kind byte, name string) []byte {
	return Encode(msgUser, Encode(kind, map[string]any{"LTime": 1, "Node": name}))
}

// Malformed returns messages, by name, that crash memberlist or serf or exhaust memory.
func Malformed() (packets, streams map[string][]byte) {
	hugeExt := []byte{0x81, 0xa1, 'x', 0xc9, 0xf0, 0, 0, 0, 0xff} // {"x": an extension of 4 GB}
	bomb := Compress(make([]byte, 64<<20))
	packets = map[string][]byte{
		"empty filter":         Query("x", nil, []byte{}),
		"key query of nothing": Query("_serf_install-key", nil),
		"wrapped key query":    Compound([]byte{Ping}, Compress(Query("_serf_use-key", nil))),
		"bomb":                 Compress(make([]byte, 8<<20)),
		"nothing compressed":   Compress(nil),
		// Serf retains each name for five minutes.
		"long intent to leave":    Compress(intent(serfLeave, strings.Repeat("x", 60000))),
		"long intent to join":     intent(serfJoin, strings.Repeat("x", maxName+1)),
		"more than a packet":      Compress(Encode(msgUser, Encode(3, map[string]any{"Name": strings.Repeat("x", maxPacketBytes)}))),
		"member with a long name": Encode(msgAlive, map[string]any{"Node": strings.Repeat("x", maxName+1)}),
		"member with long tags":   Encode(msgAlive, map[string]any{"Node": "x", "Meta": make([]byte, memberlist.MetaMaxSize+1)}),
	}
	for name, b := range map[string][]byte{
		"ping": Encode(Ping, hugeExt), "ack": Encode(msgAck, hugeExt), "suspicion": Encode(3, hugeExt), "tags": Encode(msgAlive, map[string]any{"Meta": append([]byte{255}, hugeExt...)}),
		"place": Encode(msgAck, map[string]any{"Payload": append([]byte{1}, hugeExt...)}), "event": Encode(msgUser, append([]byte{3}, hugeExt...)),
		"query": Encode(msgUser, append([]byte{serfQuery}, hugeExt...)), "filter": Query("x", nil, append([]byte{0}, hugeExt...)),
		"key": Query("_serf_use-key", append([]byte{7}, hugeExt...)), "answer": Encode(msgUser, Encode(serfQueryResponse, map[string]any{"Payload": append([]byte{serfKeyResponse}, hugeExt...)})),
	} {
		packets["endless extension in "+name] = b
	}
	streams = map[string][]byte{
		"nothing compressed":  Compress(nil),
		"bomb":                bomb,
		"endless user":        Encode(msgUser, map[string]any{"UserMsgLen": int64(1) << 62}),
		"negative user":       Encode(msgUser, map[string]any{"UserMsgLen": -1}),
		"user with query":     append(Encode(msgUser, map[string]any{"UserMsgLen": len(Query("x", nil, []byte{})) - 1}), Query("x", nil, []byte{})[1:]...),
		"no versions":         PushPull(1, 0, Member(nil)),
		"three versions":      PushPull(1, 0, Member([]byte{1, 5, 2})),
		"endless members":     PushPull(1<<30, 0),
		"negative members":    PushPull(-1, 0),
		"endless state":       PushPull(0, 1<<30),
		"compressed members":  Compress(PushPull(1, 0, Member(nil))),
		"compressed endless":  Compress(Encode(msgUser, map[string]any{"UserMsgLen": int64(1) << 62})),
		"compressed nested":   Compress(Compress([]byte{Ping})),
		"compressed too well": Compress(append(PushPull(0, 1<<20), Encode(2, map[string]any{"LeftMembers": []string{strings.Repeat("x", 1<<20)}})[:1<<20]...)),
		"a long name":         PushPull(1, 0, map[string]any{"Name": strings.Repeat("x", maxName+1), "Addr": []byte{1, 2, 3, 4}, "Vsn": []byte{1, 5, 2, 2, 5, 4}}),
		"label":               {244, 1, 'x', Ping},
		"unknown":             {99, 1, 2, 3},
		"endless extension":   Encode(msgPushPull, hugeExt),
		"and in a ping":       Encode(Ping, hugeExt),
		"and in an answer":    Encode(msgAck, hugeExt),
		"and in an error":     Encode(msgError, hugeExt),
		"and compressed":      Encode(msgCompress, hugeExt),
		"endless tags":        PushPull(1, 0, map[string]any{"Name": "evil", "Addr": []byte{1, 2, 3, 4}, "Meta": append([]byte{255}, hugeExt...), "Vsn": []byte{1, 5, 2, 2, 5, 4}}),
		"endless serf":        append(PushPull(0, 1+len(hugeExt)), append([]byte{2}, hugeExt...)...),
		"deep":                Encode(msgPushPull, bytes.Repeat([]byte{0x91}, 1000), []byte{0xc0}),
		"members without end": Encode(msgPushPull, []byte{0xdf, 0xff, 0xff, 0xff, 0xff}),
	}
	return packets, streams
}

// Conn is a connection that reads from Reader and discards writes.
type Conn struct {
	io.Reader
}

// NewConn returns a connection that reads from b.
func NewConn(b []byte) net.Conn { return Conn{bytes.NewReader(b)} }

// Write implements net.Conn.
func (Conn) Write(b []byte) (int, error) { return len(b), nil }

// Close implements net.Conn.
func (Conn) Close() error { return nil }

// LocalAddr implements net.Conn.
func (Conn) LocalAddr() net.Addr { return &net.TCPAddr{} }

// RemoteAddr implements net.Conn.
func (Conn) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.IPv4(10, 9, 9, 9), Port: 9} }

// SetDeadline implements net.Conn.
func (Conn) SetDeadline(time.Time) error { return nil }

// SetReadDeadline implements net.Conn.
func (Conn) SetReadDeadline(time.Time) error { return nil }

// SetWriteDeadline implements net.Conn.
func (Conn) SetWriteDeadline(time.Time) error { return nil }
