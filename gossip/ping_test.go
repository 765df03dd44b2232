package gossip

import (
	"strings"
	"testing"
	"time"
)

func TestKeyringErrorNamesUnresponsiveMember(t *testing.T) {
	simulate(t, func(s *sim) {
		service := &Service{LAN: s.start(1, encrypted(keyA, "")), Datacenter: "dc1"}
		s.join(s.start(2, encrypted(keyA, "")), 1)
		crashed := s.start(3, encrypted(keyA, ""))
		s.join(crashed, 1)
		time.Sleep(5 * time.Second)
		crashed.Stop()
		_, text := callKeyring(s, service, KeyringRequest{Operation: InstallKey, Key: keyB})
		if !strings.HasSuffix(text, "2/3 nodes reported success\n\t* node3: no response\n\n") {
			t.Errorf("got %q", text)
		}
	})
}
