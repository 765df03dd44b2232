package configentry

// admitListeners rejects a write or deletion that puts an ingress tcp listener in front of a service with another protocol.
// A stored gateway may break that rule, and then blocks no change.
func (s entryView) admitListeners(changed *Entry) error {
	s.newListeners = true
	var gateways []*Entry
	switch changed.Kind {
	case IngressGateway:
		gateways = []*Entry{changed}
	case ProxyDefaults, ServiceDefaults:
		_, gateways = s.affected(changed)
	}
	before := &entryView{tx: s.tx, consulRule: exactTCPListeners}
	for _, g := range gateways {
		err := s.checkIngress(s.find(IngressGateway, g.Name))
		if err != nil && before.checkIngress(before.find(IngressGateway, g.Name)) == nil {
			return err
		}
	}
	return nil
}

// needsTCP reports whether a tcp listener requires the service's protocol to be tcp.
// In Consul, a service-defaults entry without Protocol means tcp, so a new request may rely on that too.
func (s *entryView) needsTCP(service string) bool {
	if s.consulRule == exactTCPListeners {
		return true
	}
	if !s.newListeners {
		return false
	}
	defaults := content[ServiceSettings](s, ServiceDefaults, service)
	return defaults == nil || defaults.Protocol != ""
}
