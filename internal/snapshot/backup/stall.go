package backup

import (
	"context"
	"errors"
	"io"
	"net/http"
	"time"

	"lictor/internal/foundation/retry"
)

// stallTimeout limits the silence during a request. The total time depends on the snapshot's size, and has no limit here.
const stallTimeout = time.Minute

var errStalled = errors.New("the request made no progress for a minute")

// A stallTransport cancels a request after stallTimeout in which no byte of its body or response has moved.
type stallTransport struct{ next http.RoundTripper }

// RoundTrip implements http.RoundTripper.
func (t stallTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	ctx, cancel := context.WithCancelCause(r.Context())
	progress, responded := make(chan struct{}, 1), make(chan struct{})
	defer close(responded)
	go func() { // ends with RoundTrip
		for {
			select {
			case <-progress:
			case <-time.After(stallTimeout):
				cancel(errStalled)
			case <-responded:
				return
			}
		}
	}()
	r = r.WithContext(ctx)
	if r.Body != nil && r.Body != http.NoBody {
		r.Body = requestBody{r.Body, progress}
	}
	resp, err := t.next.RoundTrip(r)
	if err != nil {
		cancel(nil)
		return nil, err
	}
	resp.Body = responseBody{resp.Body, cancel}
	return resp, nil
}

// A requestBody reports progress at each read, which follows the transport's write of the previous bytes.
type requestBody struct {
	io.ReadCloser
	progress chan struct{}
}

// Read implements io.Reader.
func (b requestBody) Read(p []byte) (int, error) {
	retry.Wake(b.progress)
	return b.ReadCloser.Read(p)
}

// A responseBody limits each read, so that the pauses of its reader do not count.
type responseBody struct {
	io.ReadCloser
	cancel context.CancelCauseFunc
}

// Read implements io.Reader.
func (b responseBody) Read(p []byte) (int, error) {
	defer time.AfterFunc(stallTimeout, func() { b.cancel(errStalled) }).Stop()
	return b.ReadCloser.Read(p)
}

// Close implements io.Closer.
func (b responseBody) Close() error {
	defer b.cancel(nil)
	return b.ReadCloser.Close()
}
