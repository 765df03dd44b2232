package config

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"testing"
)

func TestDetectKeepsPreviousAddress(t *testing.T) {
	const (
		private = "alive: h 10.0.0.1:8301\n"
		public  = "alive: h 8.8.8.8:8301\n"
		server  = "alive: s1 10.1.0.9:8301\n"
		bridged = "eth0=8.8.8.8 lxdbr0=10.0.0.1"
	)
	for _, row := range []struct{ name, host, route, snapshot, want string }{
		{"only a bridge", "virbr0=10.0.0.1", "", private + server, "10.0.0.1"},
		{"routed bridge", bridged, "8.8.8.8", private + server, "10.0.0.1"},
		{"after a leave", bridged, "8.8.8.8", private + server + "leave\n", "10.0.0.1"},
		{"late interface", "eth0=8.8.8.8 down=10.0.0.1", "8.8.8.8", private + server, "10.0.0.1"},
		{"first start", bridged, "8.8.8.8", "", "8.8.8.8"},
		{"was public", bridged, "8.8.8.8", private + server + public, "8.8.8.8"},
		{"was public before a DNS outage", bridged, "8.8.8.8", public + server + private, "8.8.8.8"},
		{"never joined", bridged, "8.8.8.8", private, "8.8.8.8"},
		{"public members", bridged, "8.8.8.8", private + "alive: s1 8.8.4.4:8301\n", "8.8.8.8"},
		{"bridge before network", "docker0=172.17.0.1", "", private + server, "wait"},
		{"no interface is up", "down=10.0.0.1", "", private + server, "wait"},
		{"shared and bridge", "eth0=100.64.0.1 docker0=10.0.0.1", "100.64.0.1", private + server, "100.64.0.1"},
	} {
		dir := t.TempDir()
		path := filepath.Join(dir, "serf", "local.snapshot")
		if err := errors.Join(os.Mkdir(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(row.snapshot), 0o600)); err != nil {
			t.Fatal(err)
		}
		source, _ := netip.ParseAddr(row.route)
		l := mustLoad(t, Options{
			Fragments:  []string{fmt.Sprintf(`data_dir = %q node_name = "h" retry_join = ["s1"]`, dir)},
			Interfaces: func() ([]HostAddr, error) { return parseHostAddrs(row.host), nil },
			Route:      func(string, bool) netip.Addr { return source },
		})
		got := l.Config.Network.Endpoints.Advertise.String()
		if l.Detection.Wait != "" {
			got = "wait"
		}
		checkEqual(t, row.name, got, row.want)
	}
}
