package main

import (
	"strings"
	"testing"
)

func TestRegisterNamedPorts(t *testing.T) {
	addr, client := startAgent(t)
	register := func(port string) (int, string, string) {
		return invoke("services", "register", "-http-addr="+addr, "-name=web", "-named-port=http=80", "-named-port="+port)
	}
	for port, want := range map[string]string{"81": "use name=port", "http=81": "duplicate port name"} {
		if code, _, stderr := register(port); code == 0 || !strings.Contains(stderr, want) {
			t.Errorf("-named-port=%s: exit %d, %s", port, code, stderr)
		}
	}
	if code, _, stderr := register("admin=81"); code != 0 {
		t.Fatal(stderr)
	}
	services, err := client.Agent().ServicesWithFilter(`Ports.Name == "admin" and Ports.Port == 81`)
	if err != nil || services["web"] == nil || services["web"].Port != 80 {
		t.Errorf("got %+v, %v; want web with the default port 80", services["web"], err)
	}
}
