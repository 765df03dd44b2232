//go:build bench && linux

package fleet

import (
	"bytes"
	"compress/lzw"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"testing"

	"github.com/hashicorp/go-msgpack/v2/codec"

	"lictor/internal/test/kit/gossipmsg"
	"lictor/internal/test/kit/testport"
)

// The types of the memberlist messages that simulated members handle, besides gossipmsg.Ping.
const (
	msgAck      = 2
	msgCompound = 7
	msgCompress = 9
	msgChecksum = 12
)

func memberName(n int) string { return fmt.Sprintf("member-%05d", n) }

// joinMembers adds simulated client agents to the gossip pool. They share one port, on which they answer probes and
// push/pulls. They send no probes and relay no broadcasts.
func joinMembers(b *testing.B, servers []*server, count int) {
	port := testport.ReserveN(b, 1)[0]
	members := make([]any, count)
	for n := range members {
		tags := map[string]string{"role": "node", "dc": "dc1", "id": fmt.Sprintf("%08x-0000-4000-8000-000000000000", uint32(n+1)*2654435761),
			"build": "1.21.4:00000000", "segment": "", "vsn": "2", "vsn_min": "2", "vsn_max": "3", "lictor": "1"}
		members[n] = object{"Name": memberName(n), "Addr": []byte{127, 0, 0, 1}, "Port": port, "Meta": gossipmsg.Encode(255, tags),
			"Incarnation": 1, "Vsn": []byte{1, 5, 2, 2, 5, 4}}
	}
	state := gossipmsg.PushPull(count, 0, members...)
	serveMembers(b, fmt.Sprint("127.0.0.1:", port), state)
	for _, s := range servers {
		conn, err := net.Dial("tcp", s.Addr("serf_lan"))
		check(b, err)
		check(b, pushPull(conn, state))
	}
}

// serveMembers answers probes and push/pulls until the benchmark ends.
func serveMembers(b *testing.B, address string, state []byte) {
	packets, err := net.ListenPacket("udp", address)
	check(b, err)
	b.Cleanup(func() { packets.Close() })
	streams, err := net.Listen("tcp", address)
	check(b, err)
	b.Cleanup(func() { streams.Close() })
	go func() {
		buf := make([]byte, 64<<10)
		for {
			n, from, err := packets.ReadFrom(buf)
			if err != nil {
				return
			}
			for _, number := range pings(buf[:n]) {
				_, _ = packets.WriteTo(gossipmsg.Encode(msgAck, object{"SeqNo": number}), from) // UDP may lose it anyway
			}
		}
	}()
	go func() {
		for {
			conn, err := streams.Accept()
			if err != nil {
				return
			}
			_ = pushPull(conn, state) // the server tries again
		}
	}()
}

// pushPull sends the members' state, discards the server's and closes the connection.
func pushPull(conn net.Conn, state []byte) error {
	defer conn.Close()
	if _, err := conn.Write(state); err != nil {
		return err
	}
	_, err := io.Copy(io.Discard, conn)
	return err
}

// pings returns the sequence numbers of the pings in a server's packet.
func pings(packet []byte) (numbers []uint32) {
	if len(packet) == 0 {
		return nil
	}
	var message struct {
		SeqNo uint32
		Buf   []byte
	}
	kind, body := packet[0], packet[1:]
	decode := func() bool { return codec.NewDecoderBytes(body, &codec.MsgpackHandle{}).Decode(&message) == nil }
	switch {
	case kind == gossipmsg.Ping && decode():
		return []uint32{message.SeqNo}
	case kind == msgChecksum:
		return pings(body[4:])
	case kind == msgCompress && decode():
		plain, _ := io.ReadAll(lzw.NewReader(bytes.NewReader(message.Buf), lzw.LSB, 8))
		return pings(plain)
	case kind == msgCompound:
		count := int(body[0])
		lengths, parts := body[1:], body[1+2*count:]
		for i := range count {
			length := binary.BigEndian.Uint16(lengths[2*i:])
			numbers, parts = append(numbers, pings(parts[:length])...), parts[length:]
		}
	}
	return numbers
}
