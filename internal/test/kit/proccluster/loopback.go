package proccluster

import (
	"fmt"
	"net"
)

// EnableLoopback brings up the loopback interface of a new network namespace. It fails if any interface is up already, so that
// a test that needs isolation never runs on the host's network.
func EnableLoopback() error {
	interfaces, err := net.Interfaces()
	if err != nil {
		return err
	}
	for _, i := range interfaces {
		if i.Flags&net.FlagUp != 0 {
			return fmt.Errorf("%s is up, so this is not a new network namespace", i.Name)
		}
	}
	_, err = Command{Path: "ip", Args: []string{"link", "set", "lo", "up"}}.Run()
	return err
}
