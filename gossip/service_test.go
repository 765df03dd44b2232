package gossip

import (
	"context"
	"testing"
	"time"

	"lictor/internal/acl"
)

// startService starts the LAN and WAN pools of one server.
func startService(s *sim, change func(*Config)) *Service {
	s.t.Helper()
	lan := s.start(1, change)
	wan := s.start(2, func(c *Config) {
		change(c)
		c.Kind, c.NodeName, c.Tags.Server = WAN, "node1", true
	})
	return &Service{LAN: lan, WAN: wan, Datacenter: "dc1"}
}

func callKeyring(s *sim, service *Service, r KeyringRequest) ([]KeyringResponse, string) {
	s.t.Helper()
	responses, err := service.Keyring(context.Background(), acl.AllowAll(), &r)
	if err != nil {
		return responses, err.Error()
	}
	return responses, ""
}

func TestKeyringsOfBothPools(t *testing.T) {
	simulate(t, func(s *sim) {
		service := startService(s, encrypted(keyA, ""))
		time.Sleep(time.Second)
		for _, op := range []KeyringOperation{InstallKey, UseKey} {
			if _, text := callKeyring(s, service, KeyringRequest{Operation: op, Key: keyB}); text != "" {
				t.Fatal(text)
			}
		}
		responses, text := callKeyring(s, service, KeyringRequest{Operation: ListKeys, RelayFactor: 2})
		if text != "" || len(responses) != 2 || !responses[0].WAN || responses[1].WAN {
			t.Fatal(responses, text)
		}
		for _, a := range responses {
			if a.Keys[keyA] != 1 || a.PrimaryKeys[keyB] != 1 || len(a.PrimaryKeys) != 1 || a.NumNodes != 1 || a.Datacenter != "dc1" {
				t.Errorf("%+v", a)
			}
		}
		if responses, text = callKeyring(s, service, KeyringRequest{Operation: ListKeys, LocalOnly: true}); len(responses) != 1 || responses[0].WAN {
			t.Error(responses, text)
		}
		const primary = "4 errors occurred:\n\t* WAN error: 1/1 nodes reported failure\n\t* node1.dc1: Removing the primary key is not allowed" +
			"\n\t* dc1 (LAN) error: 1/1 nodes reported failure\n\t* node1: Removing the primary key is not allowed\n\n"
		if _, text = callKeyring(s, service, KeyringRequest{Operation: RemoveKey, Key: keyB}); text != primary {
			t.Error(text)
		}
		service.WAN = nil
		const alone = "1 error occurred:\n\t* dc1 (LAN) error: gossip key is not base64: \"lictor keygen\" makes one\n\n"
		if _, text = callKeyring(s, service, KeyringRequest{Operation: InstallKey, Key: "short"}); text != alone {
			t.Error(text)
		}
		if _, text = callKeyring(s, service, KeyringRequest{Operation: "steal"}); text == "" {
			t.Error("an unknown operation succeeded")
		}
	})
}

func TestKeyringWithoutKeysOrPermission(t *testing.T) {
	simulate(t, func(s *sim) {
		service := startService(s, func(*Config) {})
		time.Sleep(time.Second)
		const empty = "4 errors occurred:\n\t* WAN error: 1/1 nodes reported failure\n\t* node1.dc1: Keyring is empty (encryption not enabled)" +
			"\n\t* dc1 (LAN) error: 1/1 nodes reported failure\n\t* node1: Keyring is empty (encryption not enabled)\n\n"
		if _, text := callKeyring(s, service, KeyringRequest{Operation: ListKeys}); text != empty {
			t.Error(text)
		}
		for _, op := range []KeyringOperation{ListKeys, InstallKey, UseKey, RemoveKey} {
			if _, err := service.Keyring(context.Background(), acl.DenyAll(), &KeyringRequest{Operation: op, Key: keyB}); err == nil {
				t.Errorf("%s succeeded without permission", op)
			}
		}
	})
}

// A leader steps down if the other servers reach each other while it reaches none. Reaching the leader must not count, or one lost
// ping after the death of a follower would cause an election.
func TestPingServersDoesNotCountCaller(t *testing.T) {
	simulate(t, func(s *sim) {
		s.cluster(3, lictorServer)
		survivor, leader := &Service{LAN: s.pools[1]}, s.pools[0].cfg.NodeName
		if reached, err := survivor.PingServers(t.Context(), nil, &leader); !reached || err != nil {
			t.Errorf("with a third server: %v, %v", reached, err)
		}
		s.kill(2)
		if reached, err := survivor.PingServers(t.Context(), nil, &leader); reached || err != nil {
			t.Errorf("after its death: %v, %v", reached, err)
		}
	})
}
