package troubleshoot

import (
	"strings"
	"testing"
)

func TestHostOf(t *testing.T) {
	for address, want := range map[string]string{"https://a:8501/x": "a", "a": "a", "[fd00::5]:8500": "fd00::5", "http://fd00::5:8500": "fd00::5"} {
		if got := hostOf(address); got != want {
			t.Errorf("%s: got %q, want %q", address, got, want)
		}
	}
}

func TestHidesAPI(t *testing.T) {
	ports := []string{"8301", "8500", "8501"}
	for open, want := range map[[3]bool]bool{{true, false, false}: true, {true, true, false}: false, {true, false, true}: false, {}: false} {
		if got := hidesAPI(ports, open[:]); got != want {
			t.Errorf("%v of %v: got %t", open, ports, got)
		}
	}
	if hidesAPI([]string{"8301"}, []bool{true}) {
		t.Error("a port that was not probed counts as closed")
	}
}

func TestFailedNodeShowsAdvertisedAddress(t *testing.T) {
	const failed = `"Checks": [{"CheckID": "serfHealth", "Status": "critical"}]`
	got := diagnoseAgent(t, (*diagnosis).service, map[string]string{
		"/v1/agent/self": `{"Config": {"NodeName": "n1"}, "Member": {"Addr": "172.17.0.1"}}`, "/v1/agent/services": "{}", "/v1/agent/checks": "{}",
		"/v1/health/service/shop": `[{"Node": {"Node": "n1"}, ` + failed + `}, {"Node": {"Node": "n2", "Address": "10.0.0.2"}, ` + failed + `}]`,
	})
	if !strings.Contains(got, "so it is running. It advertises 172.17.0.1") || !strings.Contains(got, "  It advertises 10.0.0.2") {
		t.Errorf("got:\n%s", got)
	}
}
