package troubleshoot

import (
	"encoding/json"
	"strings"
	"testing"

	"lictor/internal/wanroute"
)

func TestFederationNamesTheJoinOnlyWhereItHelps(t *testing.T) {
	reached := []wanroute.Attempt{{Kind: wanroute.RemoteGateway, Connected: true}}
	blocked := []wanroute.Attempt{{Kind: wanroute.RemoteGateway, FailedStep: wanroute.StepRemoteGateway, Error: "connection refused"}}
	for name, c := range map[string]struct {
		own, other string
		alive      int
		refused    bool
		attempts   []wanroute.Attempt
		want       bool
	}{
		"a primary that has dialed nobody":     {own: "dc1", other: "dc2", want: true},
		"a primary with an earlier connection": {own: "dc1", other: "dc2", attempts: reached, want: true},
		"a secondary that refuses the primary": {own: "dc2", other: "dc1", attempts: reached, refused: true, want: true},
		"a refusal and stale routes":           {own: "dc2", other: "dc1", attempts: blocked, refused: true, want: true},
		"a secondary whose join fails":         {own: "dc2", other: "dc1", attempts: reached},
		"a gateway that is down":               {own: "dc1", other: "dc2", attempts: blocked},
		"a server that is still listed":        {own: "dc1", other: "dc2", alive: 1},
	} {
		status, err := json.Marshal(wanroute.Status{Datacenter: c.own, PrimaryDatacenter: "dc1", Configured: true, Usable: true, InEffect: true, JoinRefused: c.refused,
			Datacenters: []wanroute.DatacenterStatus{{Datacenter: c.other, AliveServers: c.alive, Gateways: []string{"192.0.2.1:8443"}, Attempts: c.attempts}}})
		if err != nil {
			t.Fatal(err)
		}
		out := diagnoseAgent(t, (*diagnosis).federation, map[string]string{"/v1/operator/gateway-federation": string(status)})
		if strings.Contains(out, "lictor join -wan NODE."+c.other+"/ADDRESS") != c.want {
			t.Errorf("%s:\n%s", name, out)
		}
	}
}
