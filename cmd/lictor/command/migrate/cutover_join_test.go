package migrate

import (
	"io"
	"net/http"
	"net/http/httptest"
	"path"
	"testing"
	"testing/synctest"
	"time"

	"lictor/cmd/lictor/cli"
	"lictor/internal/apiclient"
)

// A joiningServer runs one join at a time, like Serf. A join of a frozen member ends only with the TCP timeout.
type joiningServer struct {
	turn       chan struct{}
	tcpTimeout time.Duration
	joined     bool
}

func (s *joiningServer) RoundTrip(r *http.Request) (*http.Response, error) {
	select {
	case s.turn <- struct{}{}:
	case <-r.Context().Done():
		return nil, r.Context().Err()
	}
	w := httptest.NewRecorder()
	if path.Base(r.URL.Path) != "frozen" {
		s.joined = true
		<-s.turn
		return w.Result(), nil
	}
	failed := make(chan struct{})
	time.AfterFunc(s.tcpTimeout, func() { <-s.turn; close(failed) })
	select {
	case <-failed:
		w.WriteHeader(http.StatusInternalServerError)
		return w.Result(), nil
	case <-r.Context().Done():
		return nil, r.Context().Err()
	}
}

func TestCutoverJoinsPastAFrozenMember(t *testing.T) {
	for _, members := range [][]string{{"frozen", "a", "b"}, {"a", "frozen", "b"}, {"a", "b", "frozen"}} {
		synctest.Test(t, func(t *testing.T) {
			c := &cutover{console: &cli.Console{Out: io.Discard}, timeout: 2 * time.Minute, journal: journal{WANPeers: members}}
			var servers []*joiningServer
			for range 3 {
				s := &joiningServer{turn: make(chan struct{}, 1), tcpTimeout: 31 * time.Second}
				client, err := apiclient.New(apiclient.Config{Transport: s})
				if err != nil {
					t.Fatal(err)
				}
				servers, c.to = append(servers, s), append(c.to, &serverAPI{Client: client})
			}
			err := joinWAN(t.Context(), c)
			for i, s := range servers {
				if err != nil || !s.joined {
					t.Errorf("members %v: server %d joined: %t, error: %v", members, i, s.joined, err)
				}
			}
		})
	}
}
