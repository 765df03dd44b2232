package gossip

import (
	"bytes"
	"context"
	"io"
	"net"
	"net/netip"
	"runtime"
	"testing"
	"time"

	"github.com/hashicorp/memberlist"

	"lictor/gossip/validate"
	"lictor/internal/test/kit/fakenet"
	"lictor/internal/test/kit/gossipmsg"
)

func TestJoinResponsesAreValidated(t *testing.T) {
	_, streams := gossipmsg.Malformed()
	for name, b := range streams {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(s *sim) {
				l, err := s.net.Host(simHost(9)).Listen(simAddr(9))
				if err != nil {
					t.Fatal(err)
				}
				defer l.Close()
				go func() {
					for {
						conn, err := l.Accept()
						if err != nil {
							return
						}
						conn.Write(b)
						conn.Close()
					}
				}()
				p := s.start(1, nil)
				before := allocated()
				if _, err := p.Join(context.Background(), []string{simAddr(9).String()}); err == nil {
					t.Error("a malformed response was accepted")
				}
				if grown := allocated() - before; grown > 100<<20 {
					t.Errorf("allocated %d MiB", grown>>20)
				}
			})
		})
	}
}

func allocated() uint64 {
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return m.TotalAlloc
}

// target starts a pool that receives the fuzz inputs.
func target(f *testing.F) *netTransport {
	cfg := simConfig(1)
	cfg.Network, cfg.BindAddr = fakenet.New(1).Host(simHost(1)), simHost(1)
	p, err := New(cfg)
	if err != nil {
		f.Fatal(err)
	}
	if err := p.Start(); err != nil {
		f.Fatal(err)
	}
	f.Cleanup(func() { p.Stop() })
	return p.instance.Load().transport
}

func FuzzPacket(f *testing.F) {
	packets, _ := gossipmsg.Malformed()
	for name, b := range packets {
		if name != "bomb" {
			f.Add(b)
		}
	}
	for kind := range byte(14) {
		f.Add([]byte{kind, 0x80})
	}
	f.Add(gossipmsg.Encode(4, map[string]any{"Incarnation": 1, "Node": "x", "Addr": []byte{1, 2, 3, 4}, "Port": 1, "Meta": []byte{255, 0x80}, "Vsn": []byte{1, 5, 2, 2, 5, 4}}))
	f.Add(gossipmsg.Compound(gossipmsg.Query("q", []byte("p"), []byte{0, 0x90}, []byte{1, 0x80})))
	to := target(f)
	s := validate.New(nil, true)
	from := net.UDPAddrFromAddrPort(netip.MustParseAddrPort("10.9.9.9:9"))
	f.Fuzz(func(t *testing.T, b []byte) {
		if s.Packet(b) {
			to.packets <- &memberlist.Packet{Buf: bytes.Clone(b), From: from, Timestamp: time.Now()}
		}
	})
}

func FuzzStream(f *testing.F) {
	_, streams := gossipmsg.Malformed()
	for name, b := range streams {
		if name != "bomb" {
			f.Add(b)
		}
	}
	f.Add(gossipmsg.PushPull(1, 3, gossipmsg.Member([]byte{1, 5, 2, 2, 5, 4}), []byte("\x02\x80\x00")))
	to := target(f)
	s := validate.New(nil, true)
	f.Fuzz(func(t *testing.T, b []byte) {
		in := gossipmsg.NewConn(b)
		head, err := s.Stream(in)
		if err == nil {
			to.streams <- gossipmsg.Conn{Reader: io.MultiReader(bytes.NewReader(head), in)}
		}
	})
}
