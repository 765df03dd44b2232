package h2conn

import (
	"bytes"
	"context"
	"io"
	"maps"
	"math/rand/v2"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"golang.org/x/net/http/httpguts"
	"golang.org/x/net/http2"
)

type wireFrame struct {
	http2.FrameHeader
	raw []byte
}

// validFrames returns the frames at the start of wire that http2.Framer accepts, and their total size.
func validFrames(wire []byte) (frames []wireFrame, size int) {
	r := bytes.NewReader(wire)
	framer := http2.NewFramer(nil, r)
	framer.SetMaxReadFrameSize(uint32(len(wire)))
	for {
		frame, err := framer.ReadFrame()
		if err != nil {
			return frames, size
		}
		end := len(wire) - r.Len()
		frames = append(frames, wireFrame{frame.Header(), wire[size:end]})
		size = end
	}
}

func seedFrames() []byte {
	var wire bytes.Buffer
	f := http2.NewFramer(&wire, nil)
	f.WriteSettingsAck()
	f.WriteHeaders(http2.HeadersFrameParam{StreamID: 1, BlockFragment: []byte{0x88}})
	f.WriteContinuation(1, true, []byte{0x88})
	f.WriteWindowUpdate(0, 5)
	f.WriteSettingsAck()
	f.WriteDataPadded(1, true, []byte{0, 0, 0, 4, 1, 0, 0, 0, 0}, []byte{0, 0})
	f.WriteSettingsAck()
	f.WriteGoAway(1, http2.ErrCodeNo, nil)
	return wire.Bytes()
}

// Read counts DATA, and passes on every frame except the acknowledgments of its own settings.
func FuzzRead(f *testing.F) {
	f.Add(seedFrames(), uint64(1), uint8(1))
	f.Add(seedFrames()[:40], uint64(2), uint8(0))
	f.Fuzz(func(t *testing.T, wire []byte, seed uint64, ownSettings uint8) {
		frames, size := validFrames(wire)
		want := []byte(http2.ClientPreface)
		var acks, data int
		for _, frame := range frames {
			if frame.Type == http2.FrameSettings && frame.Flags.Has(http2.FlagSettingsAck) {
				acks++
				if acks > 1 && acks <= 1+int(ownSettings) {
					continue
				}
			}
			if frame.Type == http2.FrameData {
				data += int(frame.Length)
			}
			want = append(want, frame.raw...)
		}

		socket := &fakeConn{random: rand.New(rand.NewPCG(seed, 0))}
		socket.in.WriteString(http2.ClientPreface + string(wire))
		budget := NewBudget(1<<30, testWindow)
		accepted := budget.Accept(socket).(*acceptedConn)
		defer accepted.Close()
		var got bytes.Buffer
		io.CopyN(&got, accepted, int64(len(http2.ClientPreface)))
		c := accepted.http2.Load()
		c.unacked = int(ownSettings)
		io.CopyN(&got, accepted, int64(len(want)-got.Len()))
		if !bytes.Equal(got.Bytes(), want) || c.buffered != data {
			t.Fatalf("read %x and counted %d bytes, want %x and %d", got.Bytes(), c.buffered, want, data)
		}
		if rest, _ := io.ReadAll(accepted); len(rest) > len(wire)-size {
			t.Fatalf("read %x after the valid frames, but received %x", rest, wire[size:])
		}
		accepted.Close()
		if used := budget.usage(); used != 0 {
			t.Fatalf("%d bytes are counted after Close", used)
		}
	})
}

// However the frames are split into writes, they arrive unchanged, and SETTINGS are inserted only where the protocol allows.
func FuzzWrite(f *testing.F) {
	f.Add(seedFrames(), uint8(0))
	f.Add(seedFrames(), uint8(10))
	f.Fuzz(func(t *testing.T, wire []byte, split uint8) {
		wire = append([]byte{0, 0, 0, byte(http2.FrameSettings), 0, 0, 0, 0, 0}, wire...)
		want, size := validFrames(wire)
		socket := &fakeConn{}
		var inserted int
		synctest.Test(t, func(t *testing.T) {
			budget := NewBudget(100, testWindow)
			c := budget.Client(socket).(*conn)
			defer c.Close()
			load := 1000
			for part := range slices.Chunk(append([]byte(http2.ClientPreface), wire[:size]...), 1+int(split)) {
				budget.add(load)
				load = -load
				c.receive(http2.FrameHeader{Type: http2.FrameData})
				if _, err := c.Write(part); err != nil {
					t.Fatal(err)
				}
				synctest.Wait()
			}
			inserted = c.unacked
		})
		sent, hasPreface := bytes.CutPrefix(socket.out.Bytes(), []byte(http2.ClientPreface))
		got, valid := validFrames(sent)
		if !hasPreface || valid != len(sent) || len(got) != len(want)+inserted {
			t.Fatalf("sent %x with %d valid frames, want %d and %d inserted ones", sent, len(got), len(want), inserted)
		}
		for i, frame := range got {
			if len(want) > 0 && bytes.Equal(frame.raw, want[0].raw) {
				want = want[1:]
			} else if i == 0 || frame.Type != http2.FrameSettings {
				t.Fatalf("unexpected frame %d: %x", i, frame.raw)
			}
		}
		if len(want) > 0 {
			t.Fatalf("frame %x was not sent", want[0].raw)
		}
	})
}

func (l pipeListener) dial(context.Context, string, string) (net.Conn, error) {
	client, server := net.Pipe()
	l <- NewBudget(1<<30, testWindow).Accept(server)
	return client, nil
}

// A trailerHandler responds with these trailers.
type trailerHandler http.Header

func (h trailerHandler) ServeHTTP(w http.ResponseWriter, _ *http.Request) {
	io.WriteString(w, "body")
	trailers := http.Header(h).Clone()
	AliasTrailers(trailers)
	for name, values := range trailers {
		w.Header()[http.TrailerPrefix+name] = values
	}
}

// Trailers pass from the server of net/http to its client. Each bit of selected adds one of the names that need an alias.
func FuzzTrailers(f *testing.F) {
	f.Add(^uint32(0), "Name", "Bearer", uint16(4096))
	f.Add(uint32(1<<15), "^^^^p", "^^^^p", uint16(1))
	f.Add(uint32(5), strings.Repeat("^", 130), strings.Repeat("\xff", 200), uint16(300))
	f.Fuzz(func(t *testing.T, selected uint32, name, value string, tableSize uint16) {
		value = strings.Trim(value, " \t")
		if !httpguts.ValidHeaderFieldName(name) || !httpguts.ValidHeaderFieldValue(value) || len(name)+len(value) > 400 {
			return
		}
		want := http.Header{}
		want.Set("X-"+name, value)
		for i, aliased := range slices.Sorted(maps.Keys(trailerAliases)) {
			if selected&(1<<i) != 0 {
				want.Set(aliased, value)
			}
		}
		var protocols http.Protocols
		protocols.SetUnencryptedHTTP2(true)
		listener := make(pipeListener)
		server := &http.Server{Handler: trailerHandler(want), Protocols: &protocols, HTTP2: &http.HTTP2Config{MaxEncoderHeaderTableSize: int(tableSize)}}
		go server.Serve(listener)
		defer server.Close()
		defer close(listener) // server.Close waits for Accept to return
		transport := &http.Transport{DialContext: listener.dial, Protocols: &protocols}
		connection, err := transport.NewClientConn(t.Context(), "http", "service.test:80") // the pool could dial again after the test
		if err != nil {
			t.Fatal(err)
		}
		defer connection.Close()
		client := &http.Client{Transport: connection}
		for i := range 3 { // later responses refer to the compression table
			res, err := client.Get("http://service.test/")
			if err != nil {
				t.Fatal(err)
			}
			_, err = io.ReadAll(res.Body)
			res.Body.Close()
			if err != nil || !maps.EqualFunc(res.Trailer, want, slices.Equal) {
				t.Fatalf("response %d has trailers %q and error %v, want %q", i, res.Trailer, err, want)
			}
		}
	})
}
