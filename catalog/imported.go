package catalog

import (
	"cmp"
	"encoding/binary"
	"fmt"
	"net/netip"
	"slices"

	"lictor/internal/snapshot/consulsnap"
	"lictor/internal/state"
)

// Import stores a node, instance or check from a Consul snapshot, which saves each as a register request. Rows from cluster peers
// are not supported.
func Import(tx *state.Tx, f consulsnap.Fields) error {
	if f.String("PeerName") != "" {
		return fmt.Errorf("%w node %q of peer %q with its services and checks: Consul's peerings cannot be imported",
			consulsnap.ErrNotSupported, f.String("Node"), f.String("PeerName"))
	}
	name := f.String("Node")
	if name == "" {
		return fmt.Errorf("%w: node has no name", consulsnap.ErrDamaged)
	}
	service, check := f.Struct("Service"), f.Struct("Check")
	switch {
	case service != nil && !HasNode(tx, name), check != nil && !HasNode(tx, name):
		return fmt.Errorf("%w: service or check refers to unknown node %q", consulsnap.ErrDamaged, name)
	case service != nil:
		return importInstance(tx, name, service)
	case check != nil:
		return importCheck(tx, name, check)
	}
	f["Meta"] = f["NodeMeta"]
	n := &Node{}
	if err := f.Into(n); err != nil {
		return err
	}
	// Consul 1.7 saves nodes without indexes. The snapshot's index is at least as high as any that a client has seen.
	n.CreateIndex, n.ModifyIndex = cmp.Or(n.CreateIndex, tx.Index()), cmp.Or(n.ModifyIndex, tx.Index())
	nodes.Insert(tx, n)
	touch(tx, nodeIndex, n.Node)
	return nil
}

// DecodeSavedEntry decodes a node, instance and checks that a Consul snapshot holds outside its catalog.
func DecodeSavedEntry(f consulsnap.Fields) (*Entry, error) {
	e := &Entry{Node: &Node{}}
	err := f.Struct("Node").Into(e.Node)
	if err != nil {
		return nil, err
	}
	if e.Service, err = decodeSavedInstance(e.Node.Node, f.Struct("Service")); err != nil {
		return nil, err
	}
	e.Service.Node = e.Node.Node
	for _, saved := range f.Structs("Checks") {
		c, err := decodeSavedCheck(e.Node.Node, saved)
		if err != nil {
			return nil, err
		}
		e.Checks = append(e.Checks, c)
	}
	return e, nil
}

func decodeSavedInstance(node string, f consulsnap.Fields) (*Instance, error) {
	if connect := f.Struct("Connect"); connect != nil {
		delete(connect, "SidecarService") // has no effect in the catalog
	}
	if proxy := f.Struct("Proxy"); proxy != nil {
		if transparent := proxy.Struct("TransparentProxy"); transparent.Uint("OutboundListenerPort") == 0 && !transparent.Bool("DialedDirectly") {
			delete(proxy, "TransparentProxy")
		}
	}
	i := &Instance{}
	if err := f.Into(i); err != nil {
		return nil, err
	}
	if i.ID == "" || i.Service == "" {
		return nil, fmt.Errorf("%w: service on node %q has no name", consulsnap.ErrDamaged, node)
	}
	i.Proxy.dropEmptyFields()
	i.NormalizePorts()
	return i, nil
}

func importInstance(tx *state.Tx, node string, f consulsnap.Fields) error {
	i, err := decodeSavedInstance(node, f)
	if err != nil {
		return err
	}
	row := *PutInstance(tx, node, i)
	row.CreateIndex, row.ModifyIndex = i.CreateIndex, i.ModifyIndex
	instances.Insert(tx, &row)
	return nil
}

func decodeSavedCheck(node string, f consulsnap.Fields) (*Check, error) {
	if definition := f.Struct("Definition"); definition != nil {
		definition["H2PingUseTLS"] = definition.Bool("H2PingUseTLS") // omitted means false here, and true in JSON
	}
	c := &Check{}
	if err := f.Into(c); err != nil {
		return nil, err
	}
	if c.CheckID == "" {
		return nil, fmt.Errorf("%w: check on node %q has no name", consulsnap.ErrDamaged, node)
	}
	return c, nil
}

func importCheck(tx *state.Tx, node string, f consulsnap.Fields) error {
	c, err := decodeSavedCheck(node, f)
	if err != nil {
		return err
	}
	if err := c.RequireService(tx, node); err != nil {
		return fmt.Errorf("%w: %w", consulsnap.ErrDamaged, err)
	}
	row := *PutCheck(tx, node, c)
	row.CreateIndex, row.ModifyIndex = c.CreateIndex, c.ModifyIndex
	checks.Insert(tx, &row)
	return nil
}

// ImportVirtualIP stores a service's virtual IP from a Consul snapshot, with those of its manual IPs that SetManual would accept.
func ImportVirtualIP(tx *state.Tx, f consulsnap.Fields) error {
	service := f.Struct("Service")
	number, err := virtualIPOffset(f)
	if err != nil {
		return err
	}
	if service.String("Peer") != "" {
		return fmt.Errorf("%w virtual IP of service %q of peer %q: Consul's peerings cannot be imported",
			consulsnap.ErrNotSupported, service.Struct("ServiceName").String("Name"), service.String("Peer"))
	}
	v := &VirtualIP{Service: service.Struct("ServiceName").String("Name"), Number: number}
	manual, _ := f["ManualIPs"].([]any)
	var dropped []string
	for _, value := range manual {
		text, _ := value.(string)
		if a, err := parseManualIP(text); err == nil {
			v.Manual = append(v.Manual, a)
		} else {
			dropped = append(dropped, text)
		}
	}
	slices.Sort(v.Manual)
	v.Manual = slices.Compact(v.Manual)
	if v.Service == "" {
		return fmt.Errorf("%w: virtual IP has no service", consulsnap.ErrDamaged)
	}
	virtualIPs.Insert(tx, v)
	if len(dropped) > 0 {
		return fmt.Errorf("%w service %q: dropped invalid or reserved manual virtual IPs %q", consulsnap.ErrChanged, v.Service, dropped)
	}
	return nil
}

// ImportFreeVirtualIP stores a released virtual IP from a Consul snapshot. It ignores Consul's counter row, because the next number
// is derived from the tables.
func ImportFreeVirtualIP(tx *state.Tx, f consulsnap.Fields) error {
	number, err := virtualIPOffset(f)
	if err == nil && !f.Bool("IsCounter") {
		freeVirtualIPs.Insert(tx, &FreeVirtualIP{number})
	}
	return err
}

// virtualIPOffset returns a snapshot row's IP as an offset from 240.0.0.0, which is how Consul stores it.
func virtualIPOffset(f consulsnap.Fields) (uint32, error) {
	ip, ok := netip.AddrFromSlice([]byte(f.String("IP")))
	if ip = ip.Unmap(); !ok || !ip.Is4() {
		return 0, fmt.Errorf("%w: virtual IP has an invalid length of %d bytes", consulsnap.ErrDamaged, len(f.String("IP")))
	}
	b := ip.As4()
	n := binary.BigEndian.Uint32(b[:])
	if n == 0 || n > maxVirtualIPNumber {
		return 0, fmt.Errorf("%w: virtual IP %s is out of range", consulsnap.ErrDamaged, ip)
	}
	return n, nil
}
