package config

import "testing"

const loopbackTemplate = `{{ GetAllInterfaces | include \"name\" \"lo\" | include \"type\" \"IPv4\" | attr \"address\" }}`

func TestEndpoints(t *testing.T) {
	for _, row := range []struct {
		text string
		want func(e *Endpoints) any
		is   any
	}{
		{`client_addr = "127.0.0.1 127.0.0.2"`, func(e *Endpoints) any { return e.HTTP },
			[]Listen{{"tcp", "127.0.0.1:8500"}, {"tcp", "127.0.0.2:8500"}}},
		{`addresses { http = "127.0.0.3 unix:///s" }`, func(e *Endpoints) any { return e.HTTP },
			[]Listen{{"unix", "/s"}, {"tcp", "127.0.0.3:8500"}}},
		{`ports { dns = -1 }`, func(e *Endpoints) any { return len(e.DNS) }, 0},
		{`bind_addr = "` + loopbackTemplate + `"`, func(e *Endpoints) any { return e.Bind.String() }, "127.0.0.1"},
		{``, func(e *Endpoints) any { return e.SerfAdvertiseLAN.String() }, "10.1.2.3:8301"},
		{``, func(e *Endpoints) any { return e.SerfBindLAN.String() }, "0.0.0.0:8301"},
		{``, func(e *Endpoints) any { return e.SerfBindWAN.IsValid() }, false},
		{`server = true`, func(e *Endpoints) any { return e.SerfAdvertiseWAN.String() }, "10.1.2.3:8302"},
		{`server = true serf_wan = "127.0.0.9" ports { serf_wan = 9 }`, func(e *Endpoints) any { return e.SerfBindWAN.String() }, "127.0.0.9:9"},
		{`advertise_addr = "1.2.3.4" advertise_addr_wan = "5.6.7.8"`, func(e *Endpoints) any { return e.Tagged },
			map[string]string{"lan": "1.2.3.4", "lan_ipv4": "1.2.3.4", "wan": "5.6.7.8", "wan_ipv4": "5.6.7.8"}},
		{`advertise_addr_ipv4 = "1.2.3.4" advertise_addr_ipv6 = "2001:db8::1" tagged_addresses { x = "y" }`, func(e *Endpoints) any { return e.Tagged },
			map[string]string{"lan": "1.2.3.4", "lan_ipv4": "1.2.3.4", "lan_ipv6": "2001:db8::1", "wan": "1.2.3.4", "wan_ipv4": "1.2.3.4", "x": "y"}},
		{`client_addr = "127.0.0.1 0.0.0.0 ::"`, func(e *Endpoints) any { return e.DNS }, []Listen{{"tcp", "0.0.0.0:8600"}}},
		{`server = true bind_addr = "10.0.0.1" advertise_addr_ipv6 = "fd00::1" advertise_addr_wan_ipv6 = "fd00::2"`, func(e *Endpoints) any { return e.Tagged },
			map[string]string{"lan": "10.0.0.1", "lan_ipv4": "10.0.0.1", "lan_ipv6": "fd00::1", "wan": "10.0.0.1", "wan_ipv4": "10.0.0.1", "wan_ipv6": "fd00::2"}},
		{`server = true bind_addr = "10.0.0.1" advertise_addr_ipv4 = "1.2.3.4" advertise_addr_wan_ipv4 = "5.6.7.8"`, func(e *Endpoints) any { return e.Tagged },
			map[string]string{"lan": "10.0.0.1", "lan_ipv4": "1.2.3.4", "wan": "10.0.0.1", "wan_ipv4": "5.6.7.8"}},
		{`bind_addr = "fd00::1" advertise_addr_ipv6 = "2001:db8::1"`, func(e *Endpoints) any { return e.SerfAdvertiseLAN.String() }, "[fd00::1]:8301"},
		{`advertise_addr_ipv6 = "fd00::1"`, func(e *Endpoints) any { return e.Advertise.String() }, "fd00::1"},
		{`advertise_addr_wan = "{{ print }}" advertise_addr_ipv6 = "{{ print }}"`, func(e *Endpoints) any { return e.AdvertiseWAN.String() }, "10.1.2.3"},
		{`bind_addr = "[::1]"`, func(e *Endpoints) any { return e.RPCAdvertise.String() }, "[::1]:8300"},
	} {
		l, err := loadText(t, "a.hcl", row.text+` data_dir = "/x"`)
		if err != nil {
			t.Errorf("%s: %v", row.text, err)
			continue
		}
		checkEqual(t, row.text, row.want(&l.Config.Network.Endpoints), row.is)
	}
}

func TestTemplatesInLists(t *testing.T) {
	const both = `{{ print \"127.0.0.1\" }} ::1`
	const none = `{{ GetInterfaceIP \"none\" }}`
	for _, row := range []struct {
		text string
		got  func(c *Config) []string
		want []string
	}{
		{`retry_join = ["", "a", "` + both + `", "` + loopbackTemplate + `:8301", "` + none + `"]`, func(c *Config) []string { return c.Join.RetryJoin },
			[]string{"a", "127.0.0.1", "::1", "127.0.0.1:8301"}},
		{`server = true retry_join_wan = ["` + both + `"]`, func(c *Config) []string { return c.Federate.RetryJoin }, []string{"127.0.0.1", "::1"}},
		{`recursors = ["` + none + `", "10.0.0.1", "` + both + `", "", "10.0.0.1:53", "10.0.0.2 10.0.0.3"]`, func(c *Config) []string { return c.DNS.Recursors },
			[]string{"10.0.0.1:53", "127.0.0.1:53", "[::1]:53", "10.0.0.2:53", "10.0.0.3:53"}},
	} {
		l, err := loadText(t, "a.hcl", row.text+` data_dir = "/x"`)
		if err != nil {
			t.Errorf("%s: %v", row.text, err)
			continue
		}
		checkEqual(t, row.text, row.got(l.Config), row.want)
	}
}
