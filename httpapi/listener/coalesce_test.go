package listener

import (
	"bytes"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"strconv"
	"testing"
	"time"
)

// Every size around the buffer's is tried, because a write that stayed held would stall the response.
func TestWriteBodySendsWholeResponses(t *testing.T) {
	content := make([]byte, 1<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(content)
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		size, _ := strconv.Atoi(r.URL.RawQuery)
		w.Header().Set("Content-Length", r.URL.RawQuery)
		if _, ok := r.Context().Value(connKey{}).(*coalescingConn); !ok {
			t.Error("the connection does not coalesce writes")
		}
		if err := WriteBody(w, r, content[:size]); err != nil {
			t.Error(err)
		}
	}))
	server.Listener, server.Config.ConnContext = NewConnLimiter(0, slog.New(slog.DiscardHandler)).Wrap(server.Listener), ConnContext
	server.Start()
	defer server.Close()
	client := server.Client()
	client.Timeout = time.Minute
	sizes := []int{0, len(content)}
	for i := -200; i < 10; i++ {
		sizes = append(sizes, httpBufferSize+i, 2*httpBufferSize+i)
	}
	for _, size := range sizes {
		response, err := client.Get(fmt.Sprint(server.URL, "?", size))
		if err != nil {
			t.Fatal(err)
		}
		body, err := io.ReadAll(response.Body)
		if response.Body.Close(); err != nil || !bytes.Equal(body, content[:size]) {
			t.Fatalf("%d bytes: got %d, error %v", size, len(body), err)
		}
	}
}
