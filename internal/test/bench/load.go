//go:build linux

package main

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strconv"
	"sync"
	"time"
)

type options struct {
	dur     time.Duration
	clients int
	http2   bool
	extra   map[string]any
}

// A stat is what a closed loop of clients saw.
type stat struct {
	ops      int
	elapsed  time.Duration
	p50, p99 time.Duration
}

func (s stat) rate() float64 { return float64(s.ops) / s.elapsed.Seconds() }

// httpLoad keeps n connections busy for d. Next builds the request's bytes into
// buf for client c's i-th request. The client is written by hand so that it
// takes as little of the shared cores as it can.
func httpLoad(addr string, n int, d time.Duration, next func(buf []byte, c, i int) []byte) (stat, error) {
	return closedLoop(n, d, func(c int) (func(i int) error, func(), error) {
		conn, err := net.Dial("tcp", addr)
		if err != nil {
			return nil, nil, err
		}
		r := bufio.NewReaderSize(conn, 64<<10)
		var buf []byte
		return func(i int) error {
			buf = next(buf[:0], c, i)
			if _, err := conn.Write(buf); err != nil {
				return err
			}
			code, err := readResponse(r)
			if err == nil && code != 200 {
				err = fmt.Errorf("status %d", code)
			}
			return err
		}, func() { conn.Close() }, nil
	})
}

// dnsLoad keeps n sockets busy for d with one outstanding query each.
func dnsLoad(addr string, n int, d time.Duration, query []byte) (stat, error) {
	return closedLoop(n, d, func(c int) (func(i int) error, func(), error) {
		conn, err := net.Dial("udp", addr)
		if err != nil {
			return nil, nil, err
		}
		q := slices.Clone(query)
		in := make([]byte, 4096)
		return func(i int) error {
			binary.BigEndian.PutUint16(q, uint16(i))
			for try := 0; ; try++ {
				if _, err := conn.Write(q); err != nil {
					return err
				}
				conn.SetReadDeadline(time.Now().Add(2 * time.Second))
				m, err := conn.Read(in)
				if err != nil {
					if try < 2 {
						continue
					}
					return err
				}
				if m < 12 || in[3]&0xf != 0 || binary.BigEndian.Uint16(in[6:]) == 0 {
					return fmt.Errorf("answer without records, rcode %d", in[3]&0xf)
				}
				return nil
			}
		}, func() { conn.Close() }, nil
	})
}

func closedLoop(n int, d time.Duration, open func(c int) (func(i int) error, func(), error)) (stat, error) {
	var (
		wg    sync.WaitGroup
		mu    sync.Mutex
		lats  []time.Duration
		first error
	)
	begin := time.Now()
	end := begin.Add(d)
	for c := range n {
		wg.Add(1)
		go func() {
			defer wg.Done()
			do, done, err := open(c)
			var mine []time.Duration
			if err == nil {
				defer done()
				for i := 0; ; i++ {
					t := time.Now()
					if t.After(end) {
						break
					}
					if err = do(i); err != nil {
						break
					}
					mine = append(mine, time.Since(t))
				}
			}
			mu.Lock()
			defer mu.Unlock()
			lats = append(lats, mine...)
			if err != nil && first == nil {
				first = err
			}
		}()
	}
	wg.Wait()
	s := stat{ops: len(lats), elapsed: time.Since(begin)}
	if first != nil {
		return s, first
	}
	if len(lats) == 0 {
		return s, errors.New("no operation finished")
	}
	slices.Sort(lats)
	s.p50, s.p99 = lats[len(lats)/2], lats[len(lats)*99/100]
	return s, nil
}

func get(buf []byte, path string) []byte {
	buf = append(buf, "GET "...)
	buf = append(buf, path...)
	return append(buf, " HTTP/1.1\r\nHost: x\r\n\r\n"...)
}

func put(buf []byte, path string, body []byte) []byte {
	buf = append(buf, "PUT "...)
	buf = append(buf, path...)
	buf = append(buf, " HTTP/1.1\r\nHost: x\r\nContent-Length: "...)
	buf = strconv.AppendInt(buf, int64(len(body)), 10)
	buf = append(buf, "\r\n\r\n"...)
	return append(buf, body...)
}

// readResponse reads one response and throws its body away.
func readResponse(r *bufio.Reader) (code int, err error) {
	line, err := r.ReadSlice('\n')
	if err != nil {
		return 0, err
	}
	if len(line) < 12 {
		return 0, fmt.Errorf("short status line %q", line)
	}
	if code, err = strconv.Atoi(string(line[9:12])); err != nil {
		return 0, err
	}
	length, chunked := 0, false
	for {
		line, err = r.ReadSlice('\n')
		if err != nil {
			return code, err
		}
		line = bytes.TrimRight(line, "\r\n")
		if len(line) == 0 {
			break
		}
		k, v, _ := bytes.Cut(line, []byte(":"))
		switch {
		case bytes.EqualFold(k, []byte("Content-Length")):
			if length, err = strconv.Atoi(string(bytes.TrimSpace(v))); err != nil {
				return code, err
			}
		case bytes.EqualFold(k, []byte("Transfer-Encoding")):
			chunked = true
		}
	}
	if !chunked {
		_, err = r.Discard(length)
		return code, err
	}
	for {
		line, err = r.ReadSlice('\n')
		if err != nil {
			return code, err
		}
		n, err := strconv.ParseInt(string(bytes.TrimSpace(line)), 16, 64)
		if err != nil {
			return code, err
		}
		if _, err := io.CopyN(io.Discard, r, n+2); err != nil {
			return code, err
		}
		if n == 0 {
			return code, nil
		}
	}
}

// dnsQuery is a query for name of the given type, with EDNS0 for 4096 bytes.
func dnsQuery(name string, qtype uint16) []byte {
	q := []byte{0, 0, 1, 0, 0, 1, 0, 0, 0, 0, 0, 1}
	for _, l := range bytes.Split([]byte(name), []byte(".")) {
		q = append(q, byte(len(l)))
		q = append(q, l...)
	}
	q = append(q, 0)
	q = binary.BigEndian.AppendUint16(q, qtype)
	q = binary.BigEndian.AppendUint16(q, 1)
	return append(q, 0, 0, 41, 0x10, 0, 0, 0, 0, 0, 0, 0)
}
