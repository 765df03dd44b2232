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

// Import takes over a node, an instance or a check as Consul has saved it: the request that would register it. Services
// of other clusters are left out.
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

func importInstance(tx *state.Tx, node string, f consulsnap.Fields) error {
	if connect := f.Struct("Connect"); connect != nil {
		delete(connect, "SidecarService") // which nothing comes of in the catalog
	}
	if proxy := f.Struct("Proxy"); proxy != nil {
		if own := proxy.Struct("TransparentProxy"); own.Uint("OutboundListenerPort") == 0 && !own.Bool("DialedDirectly") {
			delete(proxy, "TransparentProxy")
		}
	}
	i := &Instance{}
	if err := f.Into(i); err != nil {
		return err
	}
	if i.ID == "" || i.Service == "" {
		return fmt.Errorf("%w: service on node %q has no name", consulsnap.ErrDamaged, node)
	}
	i.Proxy.dropEmptyFields()
	i.NormalizePorts()
	row := *PutInstance(tx, node, i)
	row.CreateIndex, row.ModifyIndex = i.CreateIndex, i.ModifyIndex
	instances.Insert(tx, &row)
	return nil
}

func importCheck(tx *state.Tx, node string, f consulsnap.Fields) error {
	c := &Check{}
	if err := f.Into(c); err != nil {
		return err
	}
	if c.CheckID == "" {
		return fmt.Errorf("%w: check on node %q has no name", consulsnap.ErrDamaged, node)
	}
	if err := c.RequireService(tx, node); err != nil {
		return fmt.Errorf("%w: %w", consulsnap.ErrDamaged, err)
	}
	row := *PutCheck(tx, node, c)
	row.CreateIndex, row.ModifyIndex = c.CreateIndex, c.ModifyIndex
	checks.Insert(tx, &row)
	return nil
}

// ImportVirtual takes over the address of a service in the mesh, and of those that it was given what SetManual would take.
func ImportVirtual(tx *state.Tx, f consulsnap.Fields) error {
	of := f.Struct("Service")
	number, err := offset(f)
	if err != nil {
		return err
	}
	if of.String("Peer") != "" {
		return fmt.Errorf("%w virtual IP of service %q of peer %q: Consul's peerings cannot be imported",
			consulsnap.ErrNotSupported, of.Struct("ServiceName").String("Name"), of.String("Peer"))
	}
	v := &Virtual{Service: of.Struct("ServiceName").String("Name"), Number: number}
	manual, _ := f["ManualIPs"].([]any)
	var dropped []string
	for _, given := range manual {
		text, _ := given.(string)
		if a, err := manualAddress(text); err == nil {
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
	virtuals.Insert(tx, v)
	if len(dropped) > 0 {
		return fmt.Errorf("%w service %q: dropped invalid or reserved manual virtual IPs %q", consulsnap.ErrChanged, v.Service, dropped)
	}
	return nil
}

// ImportSpare takes over an address that no service has any more. The highest one ever given is another row, which
// tells us nothing.
func ImportSpare(tx *state.Tx, f consulsnap.Fields) error {
	number, err := offset(f)
	if err == nil && !f.Bool("IsCounter") {
		spares.Insert(tx, &Spare{number})
	}
	return err
}

// offset is how far a virtual address is from the first one, as rows have it.
func offset(f consulsnap.Fields) (uint32, error) {
	ip, ok := netip.AddrFromSlice([]byte(f.String("IP")))
	if ip = ip.Unmap(); !ok || !ip.Is4() {
		return 0, fmt.Errorf("%w: virtual IP has an invalid length of %d bytes", consulsnap.ErrDamaged, len(f.String("IP")))
	}
	b := ip.As4()
	n := binary.BigEndian.Uint32(b[:])
	if n == 0 || n > lastVirtual {
		return 0, fmt.Errorf("%w: virtual IP %s is out of range", consulsnap.ErrDamaged, ip)
	}
	return n, nil
}
