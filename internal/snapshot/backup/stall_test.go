package backup_test

import (
	"bufio"
	"context"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"lictor/internal/snapshot/backup"
)

const fiveByteHeader = "HTTP/1.1 200 OK\r\nConnection: close\r\nContent-Length: 5\r\nETag: \"x\"\r\nLast-Modified: Mon, 02 Jan 2006 15:04:05 GMT\r\n\r\n"

// scriptedBucket returns a bucket whose service calls respond after it has read a request's header.
func scriptedBucket(t *testing.T, respond func(net.Conn, *http.Request)) *backup.Bucket {
	b := openBucket(t, "http://s3.test", secretKey)
	b.ServeWith(func(c net.Conn) {
		if r, err := http.ReadRequest(bufio.NewReader(c)); err == nil {
			respond(c, r)
		}
	})
	return b
}

func upload(ctx context.Context, b *backup.Bucket) error {
	_, err := b.Put(ctx, "a", func(w io.Writer) error { _, err := io.CopyN(w, zeros{}, 1<<20); return err })
	return err
}

// download reads an object, and pauses after the first byte.
func download(ctx context.Context, b *backup.Bucket, pause time.Duration) error {
	r, err := b.Open(ctx, "a")
	if err != nil {
		return err
	}
	defer r.Close()
	if _, err := r.Read(make([]byte, 1)); err != nil {
		return err
	}
	time.Sleep(pause)
	_, err = io.ReadAll(r)
	return err
}

func TestSilentBucketFailsRequest(t *testing.T) {
	get := func(ctx context.Context, b *backup.Bucket) error { return download(ctx, b, 0) }
	list := func(ctx context.Context, b *backup.Bucket) error { _, err := b.List(ctx, ""); return err }
	for name, c := range map[string]struct {
		sent    string
		request func(context.Context, *backup.Bucket) error
		tries   time.Duration // minio-go repeats a request that got no response
	}{
		"upload is not read": {"", upload, 3},
		"no header":          {"", get, 3},
		"half a download":    {fiveByteHeader + "ab", get, 1},
		"half a listing":     {fiveByteHeader + "<L", list, 1},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := scriptedBucket(t, func(conn net.Conn, _ *http.Request) {
					if c.sent != "" {
						io.WriteString(conn, c.sent)
					}
					<-t.Context().Done()
				})
				ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
				defer cancel()
				start := time.Now()
				err := c.request(ctx, b)
				if took := time.Since(start); err == nil || !strings.Contains(err.Error(), "no progress") || took.Truncate(time.Minute) != c.tries*time.Minute {
					t.Errorf("after %s: %v", took, err)
				}
			})
		})
	}
}

// The limit is on the service's silence, and neither on the total time nor on the pauses of the reader.
func TestSlowBucketTransferSucceeds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		requests := make(chan struct{}, 10)
		b := scriptedBucket(t, func(conn net.Conn, r *http.Request) {
			requests <- struct{}{}
			for range r.ContentLength >> 18 {
				time.Sleep(50 * time.Second)
				io.CopyN(io.Discard, r.Body, 1<<18)
			}
			time.Sleep(50 * time.Second)
			if r.Method == http.MethodPut {
				io.WriteString(conn, strings.Replace(fiveByteHeader, "Length: 5", "Length: 0", 1))
				return
			}
			io.WriteString(conn, fiveByteHeader)
			for range 5 {
				time.Sleep(50 * time.Second)
				io.WriteString(conn, "a")
			}
		})
		if err := upload(t.Context(), b); err != nil {
			t.Errorf("upload: %v", err)
		}
		if err := download(t.Context(), b, 10*time.Minute); err != nil {
			t.Errorf("download: %v", err)
		}
		if len(requests) != 2 {
			t.Errorf("got %d requests, want 2", len(requests))
		}
	})
}
