//go:build bench

package overload

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/tls"
	"encoding/json"
	"net"
	"os"
	"sync"
	"testing"
	"time"

	"lictor/internal/test/kit/proccluster"
)

// An attack is one kind of abusive traffic sent to one port of the test's server.
type attack struct {
	Name     string
	Port     string // name in the ports configuration
	Network  string
	Address  string
	Preamble []byte // first bytes of the port's protocol
	TLS      bool   // complete a TLS handshake before sending the preamble
}

// attackerIP is the source address of attacks. It differs from that of the probes.
var attackerIP = net.IPv4(127, 0, 0, 66)

const (
	slowLorisConns  = 300     // concurrent connections
	floodRate       = 400     // connections per second
	badTLSRate      = 200     // handshakes per second
	giantRate       = 4 << 20 // bytes per second on each connection
	giantConns      = 4       // concurrent connections
	packetRate      = 3000    // packets per second
	packetSize      = 300     // bytes
	giantPacketSize = 60_000
	giantPacketRate = 300 // packets per second
)

var attacks = map[string]func(context.Context, *attack){
	"slow-loris": slowLoris, "flood": flood, "giant": giant, "bad-tls": badTLS, "packets": packets, "giant-packets": giantPackets,
}

// attacksOn returns the attacks to run against server.
func attacksOn(server *proccluster.Agent) (all []*attack) {
	hello := []byte("\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03")
	body := "PUT /v1/kv/giant HTTP/1.1\r\nHost: localhost\r\nContent-Length: 99999999999\r\n\r\n"
	event := "PUT /v1/event/fire/giant HTTP/1.1\r\nHost: localhost\r\nTransfer-Encoding: chunked\r\n\r\nffffffffff\r\n"
	userMsg := append([]byte{8, 0x81, 0xaa}, "UserMsgLen\xd3\x3f\xff\xff\xff\xff\xff\xff\xff"...) // gossip user message header that claims 2^62 bytes
	add := func(network, port string, preamble []byte, useTLS bool, names ...string) {
		for _, name := range names {
			all = append(all, &attack{name, port, network, server.Addr(port), preamble, useTLS})
		}
	}
	add("tcp", "http", []byte("GET /v1/kv/well HTTP/1.1\r\nHost: localhost\r\nX: "), false, "slow-loris", "flood", "bad-tls")
	add("tcp", "http", []byte(body), false, "giant")
	add("tcp", "https", hello, false, "slow-loris", "flood", "bad-tls")
	add("tcp", "https", []byte(event), true, "giant")
	add("tcp", "server", append([]byte{4}, hello...), false, "slow-loris", "flood", "bad-tls")
	add("tcp", "server", []byte{1, 0, 0xff, 0xff, 0xff, 0x7f}, false, "giant")
	add("tcp", "dns", []byte{0xff, 0xff, 1, 2, 1, 0, 0, 1}, false, "slow-loris", "flood", "giant", "bad-tls")
	for _, pool := range []string{"serf_lan", "serf_wan"} {
		add("tcp", pool, userMsg, false, "slow-loris", "flood", "giant", "bad-tls")
		add("udp", pool, []byte{7, 40}, false, "packets", "giant-packets")
	}
	add("udp", "dns", []byte{1, 2, 1, 0, 0, 1, 0, 0, 0, 0, 0, 0}, false, "packets", "giant-packets")
	return all
}

// TestAttacker is the entry point of the attacker subprocess. startAttacker passes the attack in SIEGE_ATTACK.
func TestAttacker(t *testing.T) {
	text := os.Getenv("SIEGE_ATTACK")
	if text == "" {
		t.Skip("runs only as a subprocess of TestOverload")
	}
	var a attack
	if err := json.Unmarshal([]byte(text), &a); err != nil {
		t.Fatal(err)
	}
	attacks[a.Name](t.Context(), &a) // runs until the process is killed
}

func (a *attack) dial() (net.Conn, error) {
	d := net.Dialer{Timeout: time.Second, LocalAddr: &net.TCPAddr{IP: attackerIP}}
	if a.Network == "udp" {
		d.LocalAddr = &net.UDPAddr{IP: attackerIP}
	}
	conn, err := d.Dial(a.Network, a.Address)
	if err != nil || !a.TLS {
		return conn, err
	}
	tlsConn := tls.Client(conn, &tls.Config{InsecureSkipVerify: true})
	return tlsConn, tlsConn.Handshake()
}

// repeatAtRate calls fn rate times per second until ctx is canceled.
func repeatAtRate(ctx context.Context, rate int, fn func()) {
	ticker := time.NewTicker(time.Second / time.Duration(rate))
	defer ticker.Stop()
	for ctx.Err() == nil {
		<-ticker.C
		fn()
	}
}

// slowLoris holds connections open and sends one byte per second on each.
func slowLoris(ctx context.Context, a *attack) {
	var wg sync.WaitGroup
	text := append(bytes.Clone(a.Preamble), 'x')
	for range slowLorisConns {
		wg.Go(func() {
			for ctx.Err() == nil {
				time.Sleep(time.Second)
				conn, err := a.dial()
				if err != nil {
					continue
				}
				for i := 0; err == nil; i++ {
					_, err = conn.Write(text[min(i, len(text)-1):][:1])
					time.Sleep(time.Second)
				}
				conn.Close()
			}
		})
	}
	wg.Wait()
}

// flood opens connections and closes each after 200 ms without sending anything.
func flood(ctx context.Context, a *attack) {
	repeatAtRate(ctx, floodRate, func() {
		if conn, err := a.dial(); err == nil {
			time.AfterFunc(200*time.Millisecond, func() { conn.Close() })
		}
	})
}

// giant sends request bodies that never end.
func giant(ctx context.Context, a *attack) {
	var wg sync.WaitGroup
	chunk := make([]byte, 64<<10)
	_, _ = rand.Read(chunk)
	for range giantConns {
		wg.Go(func() {
			for ctx.Err() == nil {
				conn, err := a.dial()
				if err == nil {
					_, err = conn.Write(a.Preamble)
				}
				for err == nil {
					time.Sleep(time.Second * time.Duration(len(chunk)) / giantRate)
					_, err = conn.Write(chunk)
				}
				if conn != nil {
					conn.Close()
				}
				time.Sleep(20 * time.Millisecond)
			}
		})
	}
	wg.Wait()
}

// badTLS sends the preamble followed by random bytes.
func badTLS(ctx context.Context, a *attack) {
	noise := make([]byte, 600)
	repeatAtRate(ctx, badTLSRate, func() {
		conn, err := a.dial()
		if err != nil {
			return
		}
		defer conn.Close()
		_, _ = rand.Read(noise)
		_, _ = conn.Write(append(a.Preamble[:len(a.Preamble):len(a.Preamble)], noise...))
	})
}

// packets sends UDP packets that consist of the preamble and random bytes.
func packets(ctx context.Context, a *attack) { a.sendPackets(ctx, packetRate, packetSize) }

// giantPackets is like packets, with packets close to the maximum UDP size.
func giantPackets(ctx context.Context, a *attack) {
	a.sendPackets(ctx, giantPacketRate, giantPacketSize)
}

func (a *attack) sendPackets(ctx context.Context, rate, size int) {
	conn, err := a.dial()
	if err != nil {
		return
	}
	defer conn.Close()
	packet := append(a.Preamble, make([]byte, size)...)
	repeatAtRate(ctx, rate/10, func() {
		for range 10 {
			_, _ = rand.Read(packet[len(a.Preamble):])
			_, _ = conn.Write(packet)
		}
	})
}
