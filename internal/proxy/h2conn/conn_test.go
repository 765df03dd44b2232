package h2conn

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/net/http2"

	"lictor/internal/proxy/relay"
)

const testWindow = 1 << 20

// A fakeConn reads from in, in pieces of random size, and records what is written.
type fakeConn struct {
	net.Conn
	random  *rand.Rand
	in, out bytes.Buffer
}

func (c *fakeConn) Read(p []byte) (int, error)  { return c.in.Read(p[:piece(c.random, len(p))]) }
func (c *fakeConn) Close() error                { return nil }
func (c *fakeConn) Write(p []byte) (int, error) { return c.out.Write(p) }

func piece(random *rand.Rand, limit int) int { return min(limit, 1+random.IntN(1<<random.IntN(16))) }

func (b *Budget) usage() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.used
}

func writeRandomFrames(random *rand.Rand, f *http2.Framer) (data int) {
	for range 50 {
		payload := bytes.Repeat([]byte{0, 0, 0, 4, 1, 0, 0, 0, 0}, piece(random, 9000)-1) // looks like acknowledgments
		switch random.IntN(4) {
		case 0:
			f.WriteData(1, false, payload)
			data += len(payload)
		case 1:
			f.WriteHeaders(http2.HeadersFrameParam{StreamID: 1, BlockFragment: []byte{0x88}})
			f.WriteContinuation(1, false, payload)
			f.WriteContinuation(1, true, nil)
		case 2:
			f.WriteWindowUpdate(1, 1000)
		case 3:
			f.WritePing(false, [8]byte{})
		}
	}
	return data
}

func TestSettingsAreInsertedBetweenFrames(t *testing.T) {
	for seed := range uint64(25) {
		synctest.Test(t, func(t *testing.T) {
			random, budget, socket := rand.New(rand.NewPCG(seed, 0)), NewBudget(100, testWindow), &fakeConn{}
			c := budget.Client(socket).(*conn)
			defer c.Close()
			sent := bytes.NewBufferString(http2.ClientPreface)
			f := http2.NewFramer(sent, nil)
			f.WriteSettings()
			writeRandomFrames(random, f)
			for rest, load := sent.Bytes(), 1000; len(rest) > 0; load = -load {
				budget.add(load)
				c.receive(http2.FrameHeader{Type: http2.FrameData})
				n, err := c.Write(rest[:piece(random, len(rest))])
				if err != nil {
					t.Fatal(err)
				}
				rest = rest[n:]
			}
			synctest.Wait()

			// The framer fails if a frame interrupts a header block.
			wire := socket.out.Bytes()
			original := slices.Clone(socket.out.Next(len(http2.ClientPreface)))
			var windows []uint32
			for f = http2.NewFramer(nil, &socket.out); socket.out.Len() > 0; {
				start := len(wire) - socket.out.Len()
				frame, err := f.ReadFrame()
				if err != nil {
					t.Fatalf("seed %d: %v", seed, err)
				}
				if s, ok := frame.(*http2.SettingsFrame); ok && start > len(http2.ClientPreface) && s.NumSettings() > 0 {
					window, _ := s.Value(http2.SettingInitialWindowSize)
					windows = append(windows, window)
				} else {
					original = append(original, wire[start:len(wire)-socket.out.Len()]...)
				}
			}
			if !bytes.Equal(original, sent.Bytes()) || len(windows) == 0 {
				t.Fatalf("seed %d: sent %d bytes, got %d and windows %v", seed, sent.Len(), len(original), windows)
			}
			for i, window := range windows {
				if window != []uint32{smallWindow, testWindow}[i%2] {
					t.Fatalf("seed %d: windows %v", seed, windows)
				}
			}
		})
	}
}

func TestReadCountsDataAndHidesOnlyItsOwnAcks(t *testing.T) {
	for seed := range uint64(25) {
		random, budget := rand.New(rand.NewPCG(seed, 0)), NewBudget(1<<30, testWindow)
		socket, want := &fakeConn{random: random}, bytes.NewBufferString(http2.ClientPreface)
		socket.in.WriteString(http2.ClientPreface)
		both := http2.NewFramer(io.MultiWriter(&socket.in, want), nil)
		both.WriteSettings()
		both.WriteSettingsAck()
		both.WriteData(1, false, make([]byte, 2*unreturnedBytes))
		data := 2*unreturnedBytes + writeRandomFrames(random, both)
		http2.NewFramer(&socket.in, nil).WriteSettingsAck()
		data += writeRandomFrames(random, both)
		both.WriteSettingsAck() // unsolicited

		c, got := budget.Accept(socket), make([]byte, want.Len()+1)
		n, err := io.ReadFull(c, got[:len(http2.ClientPreface)])
		c.(*acceptedConn).http2.Load().unacked = 1
		for err == nil {
			var more int
			more, err = c.Read(got[n : n+piece(random, len(got)-n)])
			n += more
		}
		if !bytes.Equal(got[:n], want.Bytes()) || budget.usage() != data-unreturnedBytes {
			t.Fatalf("seed %d: read %d of %d bytes, counted %d of %d", seed, n, want.Len(), budget.usage(), data)
		}
		var update bytes.Buffer
		http2.NewFramer(&update, nil).WriteWindowUpdate(1, 500)
		http2.NewFramer(&update, nil).WriteWindowUpdate(0, 1000)
		for update.Len() > 0 {
			c.Write(update.Next(1 + random.IntN(15)))
		}
		if got, want := budget.usage(), data-unreturnedBytes-1000; got != want {
			t.Fatalf("seed %d: counted %d bytes after WINDOW_UPDATE, want %d", seed, got, want)
		}
		if c.Close(); budget.usage() != 0 || len(budget.conns) != 0 {
			t.Fatalf("seed %d: a closed connection is still counted", seed)
		}
	}
}

func TestHTTP1PassesThrough(t *testing.T) {
	for _, request := range []string{"GET / HTTP/1.1\r\n\r\n", "PRI * HTTP/1.1\r\n\r\n" + http2.ClientPreface} {
		socket := &fakeConn{random: rand.New(rand.NewPCG(1, 0))}
		socket.in.WriteString(request)
		c := NewBudget(1, testWindow).Accept(socket)
		got, _ := io.ReadAll(c)
		c.Write(got)
		if socket.out.String() != request || relay.Socket(c) != socket {
			t.Errorf("%q came back as %q, on socket %T", request, socket.out.String(), relay.Socket(c))
		}
	}
}

// startWriting writes frames to a peer that does not read yet, and returns once all goroutines are blocked.
func startWriting(t *testing.T, write func(*http2.Framer) error) (c, peer net.Conn, result chan error) {
	socket, peer := net.Pipe()
	c, result = NewBudget(1, testWindow).newConn(socket, 0), make(chan error, 1)
	t.Cleanup(func() { c.Close() })
	go func() { result <- write(http2.NewFramer(c, nil)) }()
	synctest.Wait()
	return c, peer, result
}

func TestBlockedWriteIsLimitedAndCanBeInterrupted(t *testing.T) {
	for want, interrupt := range map[error]func(c, peer net.Conn){
		net.ErrClosed:          func(c, _ net.Conn) { c.Close() },
		io.ErrClosedPipe:       func(_, peer net.Conn) { peer.Close() },
		os.ErrDeadlineExceeded: func(c, _ net.Conn) { c.SetWriteDeadline(time.Now().Add(time.Second)) },
	} {
		synctest.Test(t, func(t *testing.T) {
			var accepted atomic.Int64
			c, peer, result := startWriting(t, func(f *http2.Framer) (err error) {
				for ; err == nil; accepted.Add(1000) {
					err = f.WriteData(1, false, make([]byte, 1000))
				}
				return err
			})
			if n := accepted.Load(); n > 2*maxPending {
				t.Errorf("queued %d bytes", n)
			}
			interrupt(c, peer)
			if err := <-result; !errors.Is(err, want) {
				t.Errorf("got %v, want %v", err, want)
			}
		})
	}
}

func TestCloseAfterGoAwayLosesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, peer, result := startWriting(t, func(f *http2.Framer) error {
			return errors.Join(f.WriteData(1, false, nil), f.WriteGoAway(1, http2.ErrCodeNo, nil), f.WriteData(1, true, nil))
		})
		go func() {
			<-result
			c.Close()
		}()
		time.Sleep(time.Minute)
		if got, _ := io.ReadAll(peer); len(got) != 3*headerSize+8 {
			t.Errorf("the peer received % x", got)
		}
	})
}

func TestFramesShareAWrite(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, peer, _ := startWriting(t, func(f *http2.Framer) (err error) {
			for range 100 {
				err = f.WriteData(1, false, nil)
			}
			return err
		})
		writes := 0
		for left := 100 * headerSize; left > 0; writes++ {
			n, _ := peer.Read(make([]byte, left))
			left -= n
		}
		if writes > 2 {
			t.Errorf("100 frames took %d writes", writes)
		}
	})
}
