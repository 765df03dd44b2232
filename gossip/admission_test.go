package gossip

import (
	"testing"
	"time"

	"github.com/hashicorp/serf/serf"
)

func TestAdvertisedReconnectTimeout(t *testing.T) {
	const standard = 72 * time.Hour
	for name, c := range map[string]struct {
		server           bool
		status           serf.MemberStatus
		advertised, want time.Duration
	}{
		"failed client":              {false, serf.StatusFailed, time.Second, time.Second},
		"failed server":              {true, serf.StatusFailed, 2 * standard, 2 * standard},
		"left client":                {false, serf.StatusLeft, time.Minute, time.Minute},
		"left client, no timeout":    {false, serf.StatusLeft, 0, standard},
		"left client, short timeout": {false, serf.StatusLeft, time.Second, 20 * time.Second},
		"left client, long timeout":  {false, serf.StatusLeft, 2 * standard, standard},
		"left server":                {true, serf.StatusLeft, time.Minute, standard},
	} {
		m := &serf.Member{Status: c.status, Tags: Tags{Datacenter: "dc1", Server: c.server, ReconnectTimeout: c.advertised}.Encode()}
		if got := new(admission).ReconnectTimeout(m, standard); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}
