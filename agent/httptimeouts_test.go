package agent

import (
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"time"

	"lictor/httpapi/listener"
)

func TestHTTPTimeoutsCloseConnections(t *testing.T) {
	for key, request := range map[string]string{
		"read_header_timeout": "GET /v1/agent/services HTTP/1.1\r\n",
		"read_timeout":        "PUT /v1/kv/a HTTP/1.1\r\nHost: localhost\r\nContent-Length: 9\r\n\r\n",
		"write_timeout":       "GET /v1/kv/a?index=99999&wait=200ms HTTP/1.1\r\nHost: localhost\r\n\r\n",
		"idle_timeout":        "GET /v1/agent/services HTTP/1.1\r\nHost: localhost\r\n\r\n",
	} {
		t.Run(key, func(t *testing.T) {
			s := startWithoutWait(t, serverHCL(t, t.TempDir()), `http_config { `+key+` = "50ms" }`)
			conn, err := net.Dial("tcp", s.HTTPAddrs()[0].String())
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close()
			conn.SetDeadline(time.Now().Add(listener.HeaderTimeout - time.Second))
			io.WriteString(conn, request)
			if _, err := io.ReadAll(conn); errors.Is(err, os.ErrDeadlineExceeded) {
				t.Error("the connection stayed open")
			}
		})
	}
}
