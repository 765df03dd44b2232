package config

import (
	"net/netip"
	"strings"
	"testing"
)

func TestPublicIPv6NeedsProtectionUnlessRequested(t *testing.T) {
	for hcl, refused := range map[string]bool{`server = true`: true, `server = true bind_addr = "::"`: false} {
		l := mustLoad(t, Options{Fragments: []string{`data_dir = "/x" ` + hcl},
			Interfaces: func() ([]HostAddr, error) { return parseHostAddrs("eth0=2001:db8::5"), nil }})
		if (l.Detection.Err != nil) != refused {
			t.Errorf("%s: got %v", hcl, l.Detection.Err)
		}
	}
}

func TestDetect(t *testing.T) {
	const join = `retry_join = ["s1:8301", "s2"]`
	const key = `encrypt = "pUqJrVyVRj5jsiYEkM/tFQYfWyJIv4s3XkvDwy7Cu5s=" ` // allows a public address
	for _, row := range []struct{ name, hcl, host, routes, want, warning string }{
		{"private", join, "lo=127.0.0.1 eth0=8.8.8.8 eth1=10.0.0.1", "s1=8.8.8.8", "10.0.0.1", ""},
		{"public", "", "eth0=8.8.8.8", "", "8.8.8.8", ""},
		{"shared", "", "eth0=100.64.0.1 eth1=8.8.8.8", "", "100.64.0.1", ""},
		{"interface down", "", "down=192.168.0.1 eth0=10.0.0.1", "", "10.0.0.1", ""},
		{"only interface down", "", "down=10.0.0.1", "", "10.0.0.1", "which is down"},
		{"one address twice", "", "eth0=10.0.0.1 eth1=10.0.0.1", "", "10.0.0.1", ""},
		{"shared and bridge", "", "docker0=172.17.0.1 eth0=100.64.0.1", "", "100.64.0.1", "other addresses"},
		{"private and VPN", join, "tailscale0=100.64.0.1 eth0=10.0.0.1", "", "10.0.0.1", "other addresses"},
		{"private and VPN, routed", join, "tailscale0=100.64.0.1 eth0=10.0.0.1", "s1=100.64.0.1", "10.0.0.1", "uses 100.64.0.1"},
		{"private, VPN and bridge", join, "tailscale0=100.64.0.1 eth0=10.0.0.1 docker0=172.17.0.1", "s1=100.64.0.1", "100.64.0.1", ""},
		{"lone server", join + " server = true bootstrap_expect = 1", "", "", "127.0.0.1", "loopback"},
		{"one of three servers", join + " server = true bootstrap_expect = 3", "", "", "wait", ""},
		{"public and bridge", "", "eth0=8.8.8.8 docker0=172.17.0.1", "", "172.17.0.1", "a bridge"},
		{"public and bridge, routed", join, "eth0=8.8.8.8 docker0=172.17.0.1", "s1=8.8.8.8", "8.8.8.8", ""},
		{"servers on the bridge", join, "eth0=10.0.0.1 docker0=172.17.0.1", "s1=172.17.0.1", "172.17.0.1", ""},
		{"several", "", "eth0=10.0.0.1 eth1=10.1.0.1", "", "several addresses: 10.0.0.1, 10.1.0.1", ""},
		{"several, routed", join, "eth0=10.0.0.1 eth1=10.1.0.1", "s1=10.1.0.1 s2=127.0.0.1", "10.1.0.1", ""},
		{"routes disagree", join, "eth0=10.0.0.1 eth1=10.1.0.1", "s1=10.1.0.1 s2=10.0.0.1", "several addresses: 10.0.0.1, 10.1.0.1", ""},
		{"public default route", join, "eth0=10.0.0.1 eth1=10.1.0.1 eth2=8.8.8.8", "s1=8.8.8.8", "several addresses: 10.0.0.1, 10.1.0.1", ""},
		{"lone agent", "", "lo=127.0.0.1", "", "127.0.0.1", "loopback"},
		{"loopback target", `retry_join = ["127.0.0.1:9301", "s1"]`, "", "", "127.0.0.1", "loopback"},
		{"loopback names", join, "", "s1=127.0.0.1 s2=::1", "127.0.0.1", "loopback"},
		{"no network", join, "eth0=169.254.0.1", "s1=127.0.0.1", "wait", ""},
		{"bridge before network", join, "docker0=172.17.0.1 down=10.0.0.1", "", "wait", ""},
		{"virtual address", "", "lo=10.0.0.100 eth0=10.0.0.1", "", "10.0.0.1", ""},
		{"virtual addresses and public", "", "lo=10.0.0.100 kube-ipvs0=10.96.0.1 eth0=8.8.8.8", "", "8.8.8.8", ""},
		{"virtual address as a target", join, "lo=10.0.0.100 eth0=10.0.0.1", "s1=10.0.0.100 s2=10.0.0.1", "10.0.0.1", ""},
		{"virtual IPv6 address", `bind_addr = "::"`, "lo0=2001:db8::5 eth0=2001:db8::6", "", "2001:db8::6", ""},
		{"virtual address and several", "", "lo=10.0.0.100 eth0=10.0.0.1 eth1=10.1.0.1", "", "several addresses: 10.0.0.1, 10.1.0.1", ""},
		{"only address on lo", join, "lo=10.0.0.100", "", "10.0.0.100", ""},
		{"routed from lo", join, "lo=10.0.0.100 eth0=10.1.0.1", "s1=10.0.0.100", "10.0.0.100", ""},
		{"bridge as uplink", join, "virbr0=10.0.0.1", "192.0.2.1=10.0.0.1", "10.0.0.1", "a bridge"},
		{"bridge as uplink, cloud query", `retry_join = ["provider=aws"]`, "docker0=172.17.0.1 virbr0=10.0.0.1", "192.0.2.1=10.0.0.1", "10.0.0.1", "a bridge"},
		{"target's interface down", `retry_join = ["10.0.0.9:8301"]`, "eth0=8.8.8.8 down=10.0.0.1", "10.0.0.9=8.8.8.8", "10.0.0.1", "which is down"},
		{"other interface down", `retry_join = ["10.1.0.9"]`, "eth0=8.8.8.8 down=10.0.0.1", "10.1.0.9=8.8.8.8", "8.8.8.8", ""},
		{"NAT", join + ` advertise_addr = "8.8.8.8"`, "", "", "8.8.8.8", ""},
		{"IPv6 only", join, "eth0=fd00::1", "s1=fd00::1", "fd00::1", ""},
		{"IPv6 only, no targets", "", "lo=127.0.0.1 eth0=fe80::1 eth0=fd00::1", "", "fd00::1", ""},
		{"IPv6 only, lone server", join + " server = true bootstrap_expect = 1", "eth0=fd00::1", "", "fd00::1", "bootstrap"},
		{"IPv6 only, several", "", "eth0=fd00::1 eth0=fd00::2", "", "several addresses: fd00::1, fd00::2", ""},
		{"IPv6 only, loopback target", `retry_join = ["127.0.0.1:9301"]`, "eth0=fd00::1", "", "127.0.0.1", "loopback"},
		{"IPv6 before IPv4", join, "eth0=fd00::1", "", "wait", ""},
		{"IPv6", `bind_addr = "::"`, "eth0=fe80::1 eth0=fd00::1 eth0=2001:db8::5", "", "2001:db8::5", ""},
		{"several IPv6", `bind_addr = "::"`, "eth0=2001:db8::5 eth0=2001:db8::6", "", "several addresses: 2001:db8::5, 2001:db8::6", ""},
	} {
		l := mustLoad(t, Options{Fragments: []string{`data_dir = "/x" ` + key + row.hcl},
			Interfaces: func() ([]HostAddr, error) { return parseHostAddrs(row.host), nil },
			Route: func(host string, _ bool) netip.Addr {
				for _, route := range parseHostAddrs(row.routes) {
					if route.Interface == host {
						return route.Addr
					}
				}
				return netip.Addr{}
			}})
		got := l.Config.Network.Endpoints.Advertise.String()
		if l.Detection.Err != nil {
			_, got, _ = strings.Cut(l.Detection.Err.Error(), "this host has ")
		} else if l.Detection.Wait != "" {
			got = "wait"
		}
		checkEqual(t, row.name, got, row.want)
		if w := strings.Join(l.Warnings, "\n"); !strings.Contains(w, row.warning) || (row.warning == "" && w != "") {
			t.Errorf("%s: got warnings %q, want %q", row.name, w, row.warning)
		}
	}
}

// parseHostAddrs parses words of the form interface=address. The interface named "down" is down. Subnets have 24 bits.
func parseHostAddrs(text string) []HostAddr {
	var all []HostAddr
	for word := range strings.FieldsSeq(text) {
		name, addr, _ := strings.Cut(word, "=")
		all = append(all, HostAddr{Addr: netip.MustParseAddr(addr), PrefixBits: 24, Interface: name, Down: name == "down"})
	}
	return all
}

func TestRouteSource(t *testing.T) {
	checkEqual(t, "source", routeSource(joinHost("n1/127.0.0.1:8301"), true).String(), "127.0.0.1")
}
