package telemetry

import (
	"context"
	"errors"
	"log/slog"
	"math"
	"net"
	"net/netip"
	"strconv"
	"strings"
	"syscall"
	"time"

	"lictor/internal/foundation/problem"
	"lictor/internal/foundation/sys/socket"
)

const (
	// datagramSize is the maximum size of a datagram with several lines, in bytes.
	datagramSize = 1400
	// bufferSize is the number of buffered bytes above which lines are dropped.
	bufferSize = 1 << 20

	dialTimeout  = 2 * time.Second
	writeTimeout = time.Second
	redialAfter  = 10 * time.Second
	// resolveAfter is how often a UDP collector's name is resolved again, because sending to a dead host causes no error.
	resolveAfter = 30 * time.Second
)

// protocol describes a variant of the statsd line format, name:value|kind.
type protocol struct {
	name    string
	network string
	// tags means that labels are sent as |#name:value,... instead of as parts of the name.
	tags bool
	// rates means that one line with |@rate can represent 1/rate occurrences.
	rates bool
	// unweighted means that the collector applies a rate only to a timer's count, and not to its mean or percentiles.
	unweighted bool
}

var (
	statsd    = protocol{name: "statsd", network: "udp", rates: true, unweighted: true}
	statsite  = protocol{name: "statsite", network: "tcp"}
	dogstatsd = protocol{name: "dogstatsd", network: "udp", tags: true, rates: true}
)

// point is a value and its number of occurrences; 0 means one.
type point struct {
	value float64
	kind  string
	count uint64
}

// sink is the connection to one collector. It buffers lines until flush. Only the pusher's goroutine uses it.
type sink struct {
	protocol protocol
	address  string
	tags     string
	log      *slog.Logger
	problems *problem.Tracker

	dialer     socket.Dialer
	conn       net.Conn
	refused    netip.Addr // the last address that refused a datagram
	retryAt    time.Time
	resolvedAt time.Time
	lineEnds   []int // offsets in pending
	pending    []byte
	dropped    int
}

func (s *sink) connect(ctx context.Context) error {
	s.resolvedAt = time.Now()
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	conn, err := s.dialer.DialPast(ctx, s.protocol.network, s.address, s.refused)
	if err != nil {
		return err
	}
	s.close()
	s.conn = conn
	return nil
}

func (s *sink) close() {
	if s.conn != nil {
		_ = s.conn.Close() // metrics are best effort
		s.conn = nil
	}
}

// write buffers a point, repeating the line if the protocol has no sample rates.
func (s *sink) write(name string, labels []Label, p point) {
	if math.IsNaN(p.value) || math.IsInf(p.value, 0) {
		return
	}
	lines := uint64(1)
	if !s.protocol.rates {
		lines = max(p.count, 1)
	}
	for range lines {
		if len(s.pending) > bufferSize {
			s.dropped++
			continue
		}
		s.pending = s.appendLine(s.pending, name, labels, p)
		s.lineEnds = append(s.lineEnds, len(s.pending))
	}
}

func (s *sink) appendLine(b []byte, name string, labels []Label, p point) []byte {
	b = appendSanitized(b, name)
	if !s.protocol.tags {
		for _, label := range labels {
			b = appendSanitized(append(b, '.'), label.Value)
		}
	}
	b = strconv.AppendFloat(append(b, ':'), p.value, 'f', 6, 64)
	b = append(append(b, '|'), p.kind...)
	if s.protocol.rates && p.count > 1 {
		// Round down, so that truncating 1/rate to an integer does not lose an occurrence.
		rate := math.Floor(1e9/float64(p.count)) / 1e9
		b = strconv.AppendFloat(append(b, "|@"...), rate, 'f', 9, 64)
	}
	if s.protocol.tags {
		b = s.appendTags(b, labels)
	}
	return append(b, '\n')
}

func (s *sink) appendTags(b []byte, labels []Label) []byte {
	sep := "|#"
	if s.tags != "" {
		b = append(append(b, sep...), s.tags...)
		sep = ","
	}
	for _, label := range labels {
		b = appendSanitized(append(b, sep...), label.Name)
		b = append(append(b, ':'), tagSanitizer.Replace(label.Value)...)
		sep = ","
	}
	return b
}

// tagSanitizer replaces the delimiters in a tag value.
var tagSanitizer = strings.NewReplacer(",", "_", "|", "_", "\n", "_", "#", "_")

// appendSanitized appends part of a name with delimiters replaced by underscores.
func appendSanitized(b []byte, part string) []byte {
	for i := range len(part) {
		switch c := part[i]; c {
		case ':', ' ', '|', '\n', '@':
			b = append(b, '_')
		default:
			b = append(b, c)
		}
	}
	return b
}

// flush sends the buffered lines, or drops them if the collector is unreachable.
func (s *sink) flush(ctx context.Context) {
	defer func() { s.pending, s.lineEnds = s.pending[:0], s.lineEnds[:0] }()
	if s.conn == nil && !s.reconnect(ctx) {
		return
	}
	if s.protocol.network == "udp" && time.Since(s.resolvedAt) >= resolveAfter {
		_ = s.connect(ctx) // If the lookup fails, the last address stays in use.
	}
	if err := s.send(); errors.Is(err, syscall.ECONNREFUSED) {
		if remote, ok := s.conn.RemoteAddr().(*net.UDPAddr); ok {
			s.refused = remote.AddrPort().Addr()
		}
		s.close() // The collector may have moved, so the next flush dials again.
	} else if err != nil {
		s.fail(err)
	} else {
		s.problems.Report(problem.MetricsSinkFailed, s.protocol.name, nil)
	}
	if s.dropped > 0 {
		s.log.Warn("dropped metrics: send queue is full", "to", s.protocol.name, "lines", s.dropped)
		s.dropped = 0
	}
}

func (s *sink) reconnect(ctx context.Context) bool {
	if time.Now().Before(s.retryAt) {
		return false
	}
	if err := s.connect(ctx); err != nil {
		s.fail(err)
		return false
	}
	return true
}

// fail closes the connection, reports err and postpones the next dial.
func (s *sink) fail(err error) {
	s.close()
	s.retryAt = time.Now().Add(redialAfter)
	s.problems.Report(problem.MetricsSinkFailed, s.protocol.name, err, "address", s.address)
}

func (s *sink) send() error {
	if err := s.conn.SetWriteDeadline(time.Now().Add(writeTimeout)); err != nil {
		return err
	}
	if s.protocol.network == "tcp" {
		_, err := s.conn.Write(s.pending)
		return err
	}
	for start, i := 0, 0; i < len(s.lineEnds); i++ {
		if i+1 < len(s.lineEnds) && s.lineEnds[i+1]-start <= datagramSize {
			continue
		}
		// Datagrams need no trailing newline.
		if _, err := s.conn.Write(s.pending[start : s.lineEnds[i]-1]); err != nil {
			return err
		}
		start = s.lineEnds[i]
	}
	return nil
}
