package watch

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"time"

	"lictor/internal/foundation/sys/httpheader"
	"lictor/internal/foundation/sys/httptransport"
	"lictor/internal/foundation/sys/subprocess"
)

// A Handler is invoked for each change.
type Handler interface {
	// Handle returns the tail of the handler's output or response body. When ctx is done, it stops the handler and returns.
	Handle(ctx context.Context, c Change) (output string, err error)
}

// ErrUnavailable is part of a Handler's error if the same change may succeed later.
var ErrUnavailable = errors.New("handler unavailable")

// maxOutput is the number of bytes of handler output that are retained.
const maxOutput = 4 << 10

// A Script is a command that reads the change as JSON from its standard input. CONSUL_INDEX in its environment is the
// index of the change.
type Script struct {
	Args []string
	Line string // shell command, used instead of Args
	// Drainer keeps the command's background jobs alive. It may be nil.
	Drainer *subprocess.Drainer `json:"-"`
}

// Handle implements Handler. The command has no timeout.
func (s *Script) Handle(ctx context.Context, c Change) (string, error) {
	args := s.Args
	if s.Line != "" {
		args = subprocess.Shell(s.Line)
	}
	out := subprocess.NewTail(maxOutput)
	code, err := subprocess.Run(ctx, subprocess.Command{Args: args, Output: out, Drainer: s.Drainer, Stdin: bytes.NewReader(c.line()),
		Env: []string{"CONSUL_INDEX=" + strconv.FormatUint(c.Index, 10)}})
	switch {
	case ctx.Err() != nil:
		return out.Text(), ctx.Err()
	case err != nil:
		return "", err
	case code == -1:
		return out.Text(), fmt.Errorf("terminated by a signal")
	case code != 0:
		return out.Text(), fmt.Errorf("exit status %d", code)
	}
	return out.Text(), nil
}

// An HTTP handler sends the change as JSON to a URL, with its index in the X-Consul-Index header.
type HTTP struct {
	URL, Method string
	Header      http.Header
	Timeout     time.Duration
	SkipVerify  bool // skip TLS certificate verification
}

// Handle implements Handler. A status other than 2xx is an error. No response, 408, 429 and 5xx are ErrUnavailable.
func (h *HTTP) Handle(ctx context.Context, c Change) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, h.Timeout)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, h.Method, h.URL, bytes.NewReader(c.line()))
	if err != nil {
		return "", err
	}
	httpheader.Set(r, h.Header)
	httpheader.Replace(r.Header, "Content-Type", "application/json")
	httpheader.Replace(r.Header, "X-Consul-Index", strconv.FormatUint(c.Index, 10))
	transport := httptransport.New(httptransport.Config{Timeout: h.Timeout, Proxy: http.ProxyFromEnvironment, TLS: &tls.Config{InsecureSkipVerify: h.SkipVerify}})
	resp, err := (&http.Client{Transport: transport}).Do(r)
	if err != nil {
		return "", fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	defer resp.Body.Close()
	out := subprocess.NewTail(maxOutput)
	_, err = io.Copy(out, io.LimitReader(resp.Body, 16*maxOutput))
	switch status := resp.StatusCode; {
	case status/100 == 5 || status == http.StatusRequestTimeout || status == http.StatusTooManyRequests:
		err = fmt.Errorf("%w: unexpected HTTP status %s", ErrUnavailable, resp.Status)
	case status/100 != 2:
		err = fmt.Errorf("unexpected HTTP status %s", resp.Status)
	}
	return out.Text(), err
}

// line returns the change's JSON followed by a newline.
func (c Change) line() []byte { return append(c.JSON[:len(c.JSON):len(c.JSON)], '\n') }
