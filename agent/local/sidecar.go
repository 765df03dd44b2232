package local

import (
	"net"
	"strconv"
	"strings"

	"lictor/catalog"
	"lictor/internal/rpc"
)

// A sidecarPlanner derives the registrations of sidecars and assigns their ports.
type sidecarPlanner struct {
	*inventory
	reserved map[string]*catalog.ServiceDefinition // registrations in flight by ID, whose ports no sidecar may get; guarded by mu
}

// withSidecar returns a registration, followed by that of its sidecar proxy if it defines one. The caller holds mu.
func (s *sidecarPlanner) withSidecar(r registration, used portSet) ([]registration, error) {
	r = r.withDistinctChecks()
	if r.def.Connect == nil || r.def.Connect.SidecarService == nil {
		return []registration{r}, nil
	}
	d := sidecarDefinition(r.def)
	if d.Port == 0 {
		if used == nil {
			used = s.usedPorts()
			used.addDefinition(r.def)
		}
		port, err := s.sidecarPort(d.ID, used)
		if err != nil {
			return nil, err
		}
		d.Port = port
	}
	if len(d.AllChecks()) == 0 {
		d.Checks = sidecarChecks(d, r.def.ID)
	}
	d.Address = firstOf(d.Address, r.def.Address) // after the checks, which dial loopback first: see fallbackAddress
	if err := d.Validate(); err != nil {
		return nil, err
	}
	d = s.withAlias(d.Normalized(), r.def.ID)
	sidecar := registration{def: d, token: r.token, source: r.source, parent: r.def.ID, replace: r.replace, follows: r.follows}
	return []registration{r, sidecar.withDistinctChecks()}, nil
}

// withAlias adds an alias of its service to a normalized sidecar that has none. The mesh would otherwise route to a dead or drained
// instance. The other checks keep their IDs, which heartbeats use.
func (s *sidecarPlanner) withAlias(d *catalog.ServiceDefinition, serviceID string) *catalog.ServiceDefinition {
	for _, c := range d.Checks {
		if c.Type() == catalog.TypeAlias && c.AliasService == serviceID && s.isLocalNode(c.AliasNode) {
			return d
		}
	}
	alias := sidecarAlias(serviceID)
	alias.ID = "service:" + d.ID + ":alias"
	d.Checks = append(d.Checks, alias)
	return d.Normalized()
}

func sidecarAlias(serviceID string) *catalog.CheckDefinition {
	return &catalog.CheckDefinition{Name: "Connect Sidecar Aliasing " + serviceID, AliasService: serviceID}
}

func sidecarID(serviceID string) string { return serviceID + "-sidecar-proxy" }

// sidecarDefinition returns a sidecar's definition with defaults from its parent service.
func sidecarDefinition(parent *catalog.ServiceDefinition) *catalog.ServiceDefinition {
	d := *parent.Connect.SidecarService
	d.Kind = catalog.ConnectProxy
	d.ID = sidecarID(parent.ID)
	d.Port = d.DefaultPort()
	d.Name = firstOf(d.Name, parent.Name+"-sidecar-proxy")
	d.Token = firstOf(d.Token, parent.Token)
	if d.Tags == nil {
		d.Tags = parent.Tags
	}
	if d.Meta == nil {
		d.Meta = parent.Meta
	}
	if d.Locality == nil {
		d.Locality = parent.Locality
	}
	p := catalog.Proxy{}
	if d.Proxy != nil {
		p = *d.Proxy
	}
	p.DestinationServiceName = firstOf(p.DestinationServiceName, parent.Name)
	p.DestinationServiceID = firstOf(p.DestinationServiceID, parent.ID)
	hasTarget := p.LocalServiceAddress != "" || p.LocalServicePort != 0 || p.LocalServiceSocketPath != ""
	if !hasTarget {
		p.LocalServiceSocketPath = parent.SocketPath
	}
	if p.LocalServiceSocketPath == "" {
		p.LocalServiceAddress = firstOf(p.LocalServiceAddress, loopback)
		if p.LocalServicePort == 0 {
			p.LocalServicePort = parent.DefaultPort()
		}
	}
	d.Proxy = &p
	return &d
}

// sidecarChecks returns the default checks of a sidecar: a TCP check of its listener and an alias of its service.
func sidecarChecks(d *catalog.ServiceDefinition, serviceID string) []*catalog.CheckDefinition {
	return []*catalog.CheckDefinition{
		{Name: sidecarCheckName, TCP: hostPort(firstOf(d.Address, loopback), d.Port), Interval: sidecarInterval},
		sidecarAlias(serviceID),
	}
}

const (
	sidecarCheckName = "Connect Sidecar Listening"
	sidecarInterval  = catalog.Duration(10e9)
	loopback         = "127.0.0.1"
)

// fallbackAddress returns the registered address of a proxy if c is its default check and dials loopback, and otherwise "". A proxy
// may listen only on that address, or be unable to reach it behind NAT, so the check needs both. The default check of a gateway
// comes from "connect envoy -register". Nothing marks a stored check as a default one, so its fields identify it.
func (s *supervisor) fallbackAddress(c *catalog.CheckDefinition, serviceID string) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	e := s.table.service(serviceID)
	if e == nil || c.TCP != hostPort(loopback, e.row.Port) || c.Interval != sidecarInterval || c.Timeout != 0 || c.TCPUseTLS {
		return ""
	}
	ofSidecar := e.parent != "" && c.ID == "service:"+serviceID+":1" && c.Name == sidecarCheckName
	ofGateway := e.row.Address == "" && c.ID == "service:"+serviceID && c.Name == e.row.Kind+" listening"
	if address := hostPort(firstOf(e.row.Address, s.table.node.Address), e.row.Port); (ofSidecar || ofGateway) && address != c.TCP {
		return address
	}
	return ""
}

// hostPort is net.JoinHostPort for a registered address, which may have brackets.
func hostPort(host string, port int) string {
	return net.JoinHostPort(strings.Trim(host, "[]"), strconv.Itoa(port))
}

// A portSet holds the ports that a new sidecar must not get.
type portSet map[int]bool

func (set portSet) add(port int, named []catalog.NamedPort) {
	set[port] = true
	for _, p := range named {
		set[p.Port] = true
	}
}

// addDefinition adds the ports that a definition sets for its service and its sidecar.
func (set portSet) addDefinition(d *catalog.ServiceDefinition) {
	set.add(d.Port, d.Ports)
	if d.Connect != nil && d.Connect.SidecarService != nil {
		set.addDefinition(d.Connect.SidecarService)
	}
}

// usedPorts returns the ports of the registered services and of the registrations in flight. The caller holds mu.
func (s *sidecarPlanner) usedPorts() portSet {
	used := portSet{}
	for _, e := range s.table.services {
		if !e.deleted {
			used.add(e.row.Port, e.row.Ports)
		}
	}
	for _, d := range s.reserved {
		used.addDefinition(d)
	}
	return used
}

// reservePorts returns a registration and that of its sidecar, and reserves their ports until releasePorts is called. The caller
// holds the ID locks.
func (s *sidecarPlanner) reservePorts(r registration) ([]registration, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	all, err := s.withSidecar(r, nil)
	if err != nil {
		return nil, err
	}
	for _, r := range all {
		s.reserved[r.def.ID] = r.def
	}
	return all, nil
}

func (s *sidecarPlanner) releasePorts(all []registration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, r := range all {
		delete(s.reserved, r.def.ID)
	}
}

// sidecarPort returns the port that a sidecar already has, or had before a restart. Otherwise it adds the lowest free port of the
// range to used and returns that. The caller holds mu.
func (s *sidecarPlanner) sidecarPort(id string, used portSet) (int, error) {
	if e := s.table.service(id); e != nil && e.row.Port >= s.SidecarPorts.Min && e.row.Port <= s.SidecarPorts.Max {
		return e.row.Port, nil
	}
	if port := s.startup.sidecarPort(id); port != 0 && port >= s.SidecarPorts.Min && port <= s.SidecarPorts.Max && !used[port] {
		used[port] = true
		return port, nil
	}
	for port := s.SidecarPorts.Min; port <= s.SidecarPorts.Max; port++ {
		if !used[port] {
			used[port] = true
			return port, nil
		}
	}
	return 0, rpc.Errorf(rpc.Invalid, "Failed to assign a port to sidecar service %q: all from %d to %d are taken",
		id, s.SidecarPorts.Min, s.SidecarPorts.Max)
}

// preview returns a registration and that of its sidecar, without reserving their ports.
func (s *sidecarPlanner) preview(r registration, used portSet) ([]registration, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.withSidecar(r, used)
}
