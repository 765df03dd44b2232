package timeouts

import (
	"context"
	"net"
	"net/http"
	"testing"
	"time"
)

func TestReword(t *testing.T) {
	for text, want := range map[string]string{
		"read the key: " + context.DeadlineExceeded.Error():                                     "read the key: timed out",
		"context deadline exceeded (Client.Timeout or context cancellation while reading body)": "timed out",
		"(rate: Wait(n=1) would exceed context deadline)":                                       "(timed out)",
		"dial tcp 127.0.0.1:1: i/o timeout":                                                     "dial tcp 127.0.0.1:1: i/o timeout",
		"ConnectTimeout is past its deadline":                                                   "ConnectTimeout is past its deadline",
	} {
		if got := Reword(text); got != want {
			t.Errorf("%s: got %s, want %s", text, got, want)
		}
	}
}

func TestRewordKnowsTheTextOfNetHTTP(t *testing.T) {
	client := &http.Client{Timeout: time.Millisecond, Transport: &http.Transport{
		DialContext: func(context.Context, string, string) (net.Conn, error) {
			conn, silent := net.Pipe()
			context.AfterFunc(t.Context(), func() { silent.Close() })
			return conn, nil
		},
	}}
	_, err := client.Get("http://127.0.0.1/keys")
	if err == nil || Reword(err.Error()) != `Get "http://127.0.0.1/keys": timed out` {
		t.Errorf("got %v", err)
	}
}
