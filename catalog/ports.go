package catalog

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"strings"
)

//go:generate go tool msgp -o ports_gen.go -tests=false -io=false

// A NamedPort is one port of a multi-port service.
type NamedPort struct {
	Name    string `config:"name"`
	Port    int    `config:"port"`
	Default bool   `config:"default"`
}

func defaultPort(ports []NamedPort) int {
	for _, p := range ports {
		if p.Default {
			return p.Port
		}
	}
	return 0
}

// DefaultPort returns Port, or else the default named port.
func (d *ServiceDefinition) DefaultPort() int { return cmp.Or(d.Port, defaultPort(d.Ports)) }

// NormalizePorts copies the default named port to Port, for agents and clients that do not know Ports.
func (i *Instance) NormalizePorts() {
	i.Port = cmp.Or(i.Port, defaultPort(i.Ports))
	if len(i.Ports) == 0 {
		i.Ports = nil // an empty list must encode and compare like none
	}
}

// NormalizePorts copies the default named port to ServicePort.
func (n *ServiceNode) NormalizePorts() {
	n.ServicePort = cmp.Or(n.ServicePort, defaultPort(n.ServicePorts))
}

// ValidatePorts checks the named ports. Port may repeat the default port, so that a client can write back a service it has read.
func (i *Instance) ValidatePorts() error {
	if len(i.Ports) == 0 {
		return nil
	}
	names, defaults := map[string]bool{}, 0
	for n, p := range i.Ports {
		switch {
		case strings.TrimSpace(p.Name) == "":
			return fmt.Errorf("named port at index %d has no name", n)
		case names[p.Name]:
			return fmt.Errorf("duplicate port name %q", p.Name)
		case p.Port < 1 || p.Port > math.MaxUint16:
			return fmt.Errorf("port %q is %d, but must be from 1 to 65535", p.Name, p.Port)
		case p.Default:
			defaults++
		}
		names[p.Name] = true
	}
	switch port := defaultPort(i.Ports); {
	case defaults != 1:
		return fmt.Errorf("exactly one named port must be the default, found %d", defaults)
	case i.Port != 0 && i.Port != port:
		return fmt.Errorf("port %d differs from the default named port %d: set only the named ports", i.Port, port)
	case i.SocketPath != "":
		return errors.New("named ports cannot be used together with a socket path")
	}
	return nil
}
