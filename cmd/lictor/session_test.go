package main

import (
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"strings"
	"testing"
	"time"
)

func TestInterruptDuringSessionCreation(t *testing.T) {
	for _, args := range [][]string{{"lock", "lk", "true"}, {"lock", "-n=2", "lk", "true"}, {"exec", "true"}} {
		t.Run(strings.Join(args, " "), func(t *testing.T) {
			addr, cl := startAgent(t)
			signals := make(chan chan os.Signal, 1)
			proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: addr})
			proxy.Transport = &http.Transport{DisableKeepAlives: true}
			proxy.ModifyResponse = func(res *http.Response) error {
				if res.Request.URL.Path == "/v1/session/create" {
					<-signals <- os.Interrupt
					// Delay the response, so that the command sees the signal first.
					time.Sleep(100 * time.Millisecond)
				}
				return nil
			}
			server := httptest.NewServer(proxy)
			defer server.Close()

			j := startJob(server.URL, args...)
			signals <- j.signals
			output := j.wait()
			if sessions, _, err := cl.Session().List(nil); err != nil || len(sessions) > 0 {
				t.Errorf("%d sessions remain (%v) after: %s", len(sessions), err, output)
			}
		})
	}
}
