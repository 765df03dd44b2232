package forward

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"time"

	"lictor/internal/proxy/h2conn"
)

const (
	// bufferedResponseBytes is a body size that net/http accepts without writing to the client.
	bufferedResponseBytes = 2 << 10
	// abortWriteTimeout is how long an aborted exchange waits for a client that does not read.
	abortWriteTimeout = time.Second
)

// copyInformational passes on a 1xx response, such as Early Hints.
func (x *Exchange) copyInformational(status int, header http.Header) {
	if status == http.StatusContinue || !x.in.ProtoAtLeast(1, 1) {
		return
	}
	removeHopByHop(header)
	maps.Copy(x.w.Header(), header)
	x.w.WriteHeader(status)
	clear(x.w.Header())
}

func (x *Exchange) copyResponse(res *http.Response, change func(http.Header)) error {
	header, control := x.w.Header(), http.NewResponseController(x.w)
	// A nil value keeps net/http from adding a header of its own.
	header["Date"], header["Content-Type"] = nil, nil
	if res.ContentLength != 0 || x.in.ProtoMajor == 2 {
		header["Content-Length"] = nil
	}
	removeHopByHop(res.Header)
	maps.Copy(header, res.Header)
	if len(res.Trailer) > 0 {
		header["Trailer"] = []string{trailerNames(res.Trailer)}
		if x.in.ProtoMajor == 1 {
			header["Content-Length"] = nil
		}
	}
	if change != nil {
		change(header)
	}
	x.writeHeader(res.StatusCode)

	if res.ContentLength < 0 || res.ContentLength > bufferedResponseBytes {
		defer x.onAbort(func() { control.SetWriteDeadline(time.Now().Add(abortWriteTimeout)) })()
	}
	if x.unread {
		defer x.onAbort(x.endUpload)()
	}
	// The headers go out with the first data if that is already here. An empty gRPC response must be a single frame.
	if x.Method != http.MethodHead && res.ContentLength != 0 && !res.Body.(responseBody).ready() {
		control.Flush()
	}
	if err := x.copyBody(res.Body, control); err != nil {
		return cmp.Or(x.Err(), err)
	}
	if x.in.ProtoMajor == 2 {
		h2conn.AliasTrailers(res.Trailer)
	}
	for name, values := range res.Trailer {
		header[http.TrailerPrefix+name] = values
	}
	x.trailerStatus = res.Trailer.Get("Grpc-Status")
	x.Record.GRPCStatus = cmp.Or(x.trailerStatus, x.Record.GRPCStatus)
	return nil
}

// A responseBody is the body of a response from a Pool.
type responseBody interface {
	io.ReadCloser
	// ready reports whether Read is known to return data without waiting.
	ready() bool
	// avoidConnection keeps later requests off the response's connection.
	avoidConnection()
}

func (x *Exchange) copyBody(body io.Reader, control *http.ResponseController) error {
	buffer := copyBuffers.Get().(*copyBuffer)
	defer copyBuffers.Put(buffer)
	for {
		n, readErr := body.Read(buffer[:])
		x.timers.active()
		var writeErr error
		if n > 0 {
			_, writeErr = x.w.Write(buffer[:n])
			x.Record.BytesSent += int64(n)
		}
		if !errors.Is(readErr, io.EOF) && writeErr == nil {
			writeErr = control.Flush()
		}
		switch {
		case writeErr != nil:
			return &failure{clientClosed, writeErr}
		case errors.Is(readErr, io.EOF):
			return nil
		case readErr != nil:
			return fmt.Errorf("read the response from %s: %w", x.Record.Instance, readErr)
		}
	}
}

// onAbort calls f if the exchange is aborted. Once stop has returned, f is not running and will not run.
func (x *Exchange) onAbort(f func()) (stop func()) {
	done := make(chan struct{})
	cancel := context.AfterFunc(x.ctx, func() {
		defer close(done)
		f()
	})
	return func() {
		if !cancel() {
			<-done
		}
	}
}
