package backup_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"testing"
	"testing/synctest"
	"time"
)

// A canceled upload delays its caller by at most the grace period, but its abort has a minute.
func TestAbortOutlastsGracePeriod(t *testing.T) {
	for _, c := range []struct {
		name           string
		notices, abort time.Duration // how long the upload takes to notice the cancellation, and S3 to abort
		returns, ends  time.Duration // of Put and of the abort request, after the cancellation
	}{
		{"prompt abort", 0, time.Millisecond, time.Millisecond, time.Millisecond},
		{"slow abort", 0, 50 * time.Second, time.Second, 50 * time.Second},
		{"silent service", 0, time.Hour, time.Second, time.Minute},
		{"starved process", 2 * time.Second, time.Millisecond, 2 * time.Second, 2*time.Second + time.Millisecond},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				start, deletes := time.Now(), make(chan string, 10)
				b := scriptedBucket(t, func(conn net.Conn, r *http.Request) {
					io.Copy(io.Discard, r.Body)
					status, body := "200 OK", "<InitiateMultipartUploadResult><UploadId>own</UploadId></InitiateMultipartUploadResult>"
					if r.Method == http.MethodDelete {
						conn.SetReadDeadline(time.Now().Add(c.abort))
						conn.Read(make([]byte, 1)) // returns early if the client gives up
						deletes <- fmt.Sprint(r.URL, " ", time.Since(start))
						status, body = "204 No Content", ""
					}
					fmt.Fprintf(conn, "HTTP/1.1 %s\r\nConnection: close\r\nContent-Length: %d\r\n\r\n%s", status, len(body), body)
				})
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()
				_, err := b.Put(ctx, "a", func(w io.Writer) error {
					io.CopyN(w, zeros{}, 16<<20+1) // returns once the first part is uploaded
					cancel()
					time.Sleep(c.notices)
					return ctx.Err()
				})
				if took := time.Since(start); !errors.Is(err, context.Canceled) || took != c.returns {
					t.Errorf("Put returned %v after %s, want %s", err, took, c.returns)
				}
				time.Sleep(2 * time.Hour)
				if len(deletes) != 1 {
					t.Fatalf("got %d DELETE requests, want 1", len(deletes))
				}
				if got, want := <-deletes, fmt.Sprint("/vault/consul-snapshot/a?uploadId=own ", c.ends); got != want {
					t.Errorf("got DELETE %s, want %s", got, want)
				}
			})
		})
	}
}

// A backup that fails by itself reports that after ten seconds, even if S3 does not answer the abort.
func TestSilentAbortDoesNotHoldUpFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		start, abortEnded := time.Now(), make(chan time.Duration, 10)
		b := scriptedBucket(t, func(conn net.Conn, r *http.Request) {
			io.Copy(io.Discard, r.Body)
			if r.Method == http.MethodDelete {
				conn.Read(make([]byte, 1)) // returns when the client gives up
				abortEnded <- time.Since(start)
				return
			}
			const body = "<InitiateMultipartUploadResult><UploadId>own</UploadId></InitiateMultipartUploadResult>"
			fmt.Fprintf(conn, "HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: %d\r\n\r\n%s", len(body), body)
		})
		_, err := b.Put(t.Context(), "a", func(w io.Writer) error {
			io.CopyN(w, zeros{}, 16<<20+1)
			return io.ErrNoProgress
		})
		if took := time.Since(start); !errors.Is(err, io.ErrNoProgress) || took != 10*time.Second {
			t.Errorf("Put returned %v after %s, want 10s", err, took)
		}
		if took := <-abortEnded; took != time.Minute {
			t.Errorf("the abort ended after %s, want a minute", took)
		}
		time.Sleep(time.Hour)
	})
}
