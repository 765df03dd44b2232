package troubleshoot

import (
	"strings"
	"testing"
)

func TestDNSAddress(t *testing.T) {
	for _, c := range []struct{ listeners, local, remote string }{
		{"tcp://10.0.0.1:54 udp://127.0.0.1:53", "127.0.0.1:53", ""},
		{"udp://127.0.0.1:53 udp://172.17.0.1:53 udp://10.0.0.1:53", "10.0.0.1:53", "10.0.0.1:53"},
		{"udp://127.0.0.1:53 udp://10.1.0.1:53", "127.0.0.1:53", "10.1.0.1:53"},
		{"udp://[::]:53", "127.0.0.1:53", "10.0.0.1:53"},
	} {
		for local, want := range map[bool]string{true: c.local, false: c.remote} {
			if got := dnsAddress(strings.Fields(c.listeners), "10.0.0.1", local); got != want {
				t.Errorf("%s, local %t: got %q, want %q", c.listeners, local, got, want)
			}
		}
	}
}
