//go:build e2e && linux

package loadbalancer

import (
	"log"
	"net"
	"os"
	"os/exec"
	"testing"
)

// inOwnNetwork is true in a new network namespace, where a test may change the firewall.
var inOwnNetwork bool

func TestMain(m *testing.M) {
	interfaces, err := net.Interfaces()
	if err != nil {
		log.Fatal(err)
	}
	inOwnNetwork = true
	for _, i := range interfaces {
		inOwnNetwork = inOwnNetwork && i.Flags&net.FlagUp == 0
	}
	if inOwnNetwork {
		if out, err := exec.Command("ip", "link", "set", "lo", "up").CombinedOutput(); err != nil {
			log.Fatalf("enable the loopback interface: %v: %s", err, out)
		}
	}
	os.Exit(m.Run())
}
