package container

import (
	"errors"
	"fmt"
	"net"
	"strings"

	"lictor/agent/config"
)

// addressFlags returns the flags in CONSUL_BIND and CONSUL_CLIENT. For one that is unset, CONSUL_BIND_INTERFACE or
// CONSUL_CLIENT_INTERFACE gives -bind or -client.
func (im Image) addressFlags() (flags []config.FlagValue, warnings []string, err error) {
	for _, v := range []struct{ variable, flag string }{{"CONSUL_BIND", "bind"}, {"CONSUL_CLIENT", "client"}} {
		text := strings.TrimSpace(im.Getenv(v.variable))
		if strings.HasPrefix(text, "-") {
			given, err := config.ParseFlags(strings.Fields(text))
			if err != nil {
				return nil, nil, fmt.Errorf("%s=%q: %w", v.variable, text, err)
			}
			flags = append(flags, given...)
			continue
		}
		if text != "" { // not an error: a wrapper script may use the name for a plain address
			warnings = append(warnings, fmt.Sprintf("%s=%q is ignored: it must be a flag, such as -%s=127.0.0.1", v.variable, text, v.flag))
		}
		if name := im.Getenv(v.variable + "_INTERFACE"); name != "" {
			ip, err := interfaceIP(name)
			if err != nil {
				return nil, nil, fmt.Errorf("%s_INTERFACE=%q: %w", v.variable, name, err)
			}
			flags = append(flags, config.FlagValue{Name: v.flag, Value: ip.String()})
		}
	}
	return flags, warnings, nil
}

// interfaceIP returns an interface's first IPv4 address, or else its first IPv6 address that is not link-local.
func interfaceIP(name string) (net.IP, error) {
	iface, err := net.InterfaceByName(name)
	if err != nil {
		return nil, err
	}
	addrs, err := iface.Addrs()
	if err != nil {
		return nil, err
	}
	var v6 net.IP
	for _, addr := range addrs {
		switch n, ok := addr.(*net.IPNet); {
		case ok && n.IP.To4() != nil:
			return n.IP, nil
		case ok && v6 == nil && !n.IP.IsLinkLocalUnicast():
			v6 = n.IP
		}
	}
	if v6 == nil {
		return nil, errors.New("the interface has no usable IP address")
	}
	return v6, nil
}
