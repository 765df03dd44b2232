package grpcapi

import (
	"fmt"

	"lictor/catalog"
)

// Consul servers send some nested messages even when they are empty. The encoders below do the same, because a client
// may dereference them.

func encodeEntry(e *catalog.Entry) (message, error) {
	service, err := encodeService(e.Service)
	if err != nil {
		return nil, fmt.Errorf("encode service %q on node %q: %w", e.Service.ID, e.Node.Node, err)
	}
	m := message{}.Nested(1, encodeNode(e.Node)).Nested(2, service)
	for _, c := range e.Checks {
		m = m.Nested(3, encodeCheck(c))
	}
	return m, nil
}

func encodeIndexes(create, modify uint64) message { return message{}.Uint(1, create).Uint(2, modify) }

func encodeLocality(l *catalog.Locality) message {
	return message{}.String(1, l.Region).String(2, l.Zone)
}

func encodeNode(n *catalog.Node) message {
	m := message{}.String(1, n.ID).String(2, n.Node).String(3, n.Address).String(4, n.Datacenter).
		StringMap(5, n.TaggedAddresses).StringMap(6, n.Meta).Nested(7, encodeIndexes(n.CreateIndex, n.ModifyIndex))
	if n.Locality != nil {
		m = m.Nested(10, encodeLocality(n.Locality))
	}
	return m
}

func encodeService(s *catalog.Instance) (message, error) {
	proxy, err := encodeProxy(&s.Proxy)
	if err != nil {
		return nil, err
	}
	weights := catalog.Weights{Passing: 1, Warning: 1}
	if s.Weights != nil {
		weights = *s.Weights
	}
	m := message{}.String(1, s.Kind).String(2, s.ID).String(3, s.Service).Strings(4, s.Tags).String(5, s.Address).
		StringMap(6, s.Meta).Int(7, s.Port).
		Nested(8, message{}.Int(1, weights.Passing).Int(2, weights.Warning)).
		Bool(9, s.EnableTagOverride).Nested(11, proxy).
		Nested(12, message{}.Bool(1, s.Connect.Native)).
		Nested(14, encodeIndexes(s.CreateIndex, s.ModifyIndex)).
		Nested(16, nil).String(17, s.SocketPath)
	for tag, a := range s.TaggedAddresses {
		m = m.Nested(15, message{}.String(1, tag).Nested(2, message{}.String(1, a.Address).Int(2, a.Port)))
	}
	if s.Locality != nil {
		m = m.Nested(19, encodeLocality(s.Locality))
	}
	return m, nil
}

func encodeProxy(p *catalog.Proxy) (message, error) {
	var transparent message
	if t := p.TransparentProxy; t != nil {
		transparent = transparent.Int(1, t.OutboundListenerPort).Bool(2, t.DialedDirectly)
	}
	m := message{}.String(1, p.DestinationServiceName).String(2, p.DestinationServiceID).
		String(3, p.LocalServiceAddress).Int(4, p.LocalServicePort).
		Nested(7, message{}.String(1, p.MeshGateway.Mode)).Nested(8, encodeExpose(&p.Expose)).
		String(9, p.Mode).Nested(10, transparent).String(11, p.LocalServiceSocketPath).
		Nested(13, encodeAccessLogs(p.AccessLogs))
	for _, e := range p.EnvoyExtensions {
		extension, err := message{}.String(1, e.Name).Bool(2, e.Required).Object(3, e.Arguments)
		if err != nil {
			return nil, err
		}
		m = m.Nested(12, extension)
	}
	for i := range p.Upstreams {
		upstream, err := encodeUpstream(&p.Upstreams[i])
		if err != nil {
			return nil, err
		}
		m = m.Nested(6, upstream)
	}
	return m.Object(5, p.Config)
}

func encodeAccessLogs(l *catalog.AccessLogs) message {
	if l == nil {
		return nil
	}
	return message{}.Bool(1, l.Enabled).Bool(2, l.DisableListenerLogs).String(3, l.Type).String(4, l.Path).
		String(5, l.JSONFormat).String(6, l.TextFormat)
}

func encodeExpose(e *catalog.Expose) message {
	m := message{}.Bool(1, e.Checks)
	for _, p := range e.Paths {
		m = m.Nested(2, message{}.Int(1, p.ListenerPort).String(2, p.Path).Int(3, p.LocalPathPort).String(4, p.Protocol))
	}
	return m
}

func encodeUpstream(u *catalog.Upstream) (message, error) {
	return message{}.String(1, u.DestinationType).String(3, u.DestinationName).String(4, u.Datacenter).
		String(5, u.LocalBindAddress).Int(6, u.LocalBindPort).Nested(8, message{}.String(1, u.MeshGateway.Mode)).
		String(10, u.LocalBindSocketPath).String(11, u.LocalBindSocketMode).String(13, u.DestinationPeer).
		Object(7, u.Config)
}

func encodeCheck(c *catalog.Check) message {
	return message{}.String(1, c.Node).String(2, c.CheckID).String(3, c.Name).String(4, c.Status).String(5, c.Notes).
		String(6, c.Output).String(7, c.ServiceID).String(8, c.ServiceName).Strings(9, c.ServiceTags).
		Nested(10, encodeDefinition(&c.Definition)).Nested(11, encodeIndexes(c.CreateIndex, c.ModifyIndex)).
		String(12, c.Type).Nested(13, nil).Int(14, c.ExposedPort).String(15, c.Interval).String(16, c.Timeout)
}

func encodeDefinition(d *catalog.CheckTarget) message {
	m := message{}.String(1, d.HTTP).Bool(2, d.TLSSkipVerify).String(4, d.Method).String(5, d.TCP).
		Duration(6, d.Interval).Duration(7, d.Timeout).Duration(8, d.DeregisterCriticalServiceAfter).
		Strings(10, d.ScriptArgs).String(11, d.DockerContainerID).String(12, d.Shell).
		String(13, d.GRPC).Bool(14, d.GRPCUseTLS).String(15, d.AliasNode).String(16, d.AliasService).
		Duration(17, d.TTL).String(18, d.Body).String(19, d.TLSServerName).String(20, d.H2PING).Bool(21, d.H2PingUseTLS).
		Bool(22, d.DisableRedirects).String(23, d.UDP).String(24, d.OSService).Bool(25, d.TCPUseTLS)
	for name, values := range d.Header {
		m = m.Nested(3, message{}.String(1, name).Nested(2, message{}.Strings(1, values)))
	}
	return m
}
