package apiclient

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"testing"
	"testing/synctest"
)

func TestResponseBeforeRequest(t *testing.T) {
	_, secure := newAgentTLS(t)
	for _, scheme := range []string{"http", "https"} {
		synctest.Test(t, func(t *testing.T) {
			client, agent := net.Pipe()
			defer agent.Close()
			if scheme == "https" {
				agent = tls.Server(agent, secure)
			}
			go func() {
				io.WriteString(agent, "HTTP/1.1 429 Too Many Requests\r\nContent-Length: 0\r\nConnection: close\r\n\r\n")
				io.Copy(io.Discard, agent)
			}()
			c, err := New(Config{Address: scheme + "://agent", Transport: &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true},
				DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) { return newWriteFirstConn(ctx, client), nil }}})
			if err != nil {
				t.Fatal(err)
			}
			ctx := httptrace.WithClientTrace(t.Context(), &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { synctest.Wait() }})
			err = c.Get(ctx, "/v1/status/leader", nil, new(string))
			if status, ok := errors.AsType[*Status](err); !ok || status.Code != http.StatusTooManyRequests {
				t.Errorf("%s: %v", scheme, err)
			}
		})
	}
}
