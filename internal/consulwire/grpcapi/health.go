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
	m := message{}.nested(1, encodeNode(e.Node)).nested(2, service)
	for _, c := range e.Checks {
		m = m.nested(3, encodeCheck(c))
	}
	return m, nil
}

func encodeIndexes(create, modify uint64) message { return message{}.uint(1, create).uint(2, modify) }

func encodeLocality(l *catalog.Locality) message {
	return message{}.string(1, l.Region).string(2, l.Zone)
}

func encodeNode(n *catalog.Node) message {
	m := message{}.string(1, n.ID).string(2, n.Node).string(3, n.Address).string(4, n.Datacenter).
		stringMap(5, n.TaggedAddresses).stringMap(6, n.Meta).nested(7, encodeIndexes(n.CreateIndex, n.ModifyIndex))
	if n.Locality != nil {
		m = m.nested(10, encodeLocality(n.Locality))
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
	m := message{}.string(1, s.Kind).string(2, s.ID).string(3, s.Service).strings(4, s.Tags).string(5, s.Address).
		stringMap(6, s.Meta).int(7, s.Port).
		nested(8, message{}.int(1, weights.Passing).int(2, weights.Warning)).
		bool(9, s.EnableTagOverride).nested(11, proxy).
		nested(12, message{}.bool(1, s.Connect.Native)).
		nested(14, encodeIndexes(s.CreateIndex, s.ModifyIndex)).
		nested(16, nil).string(17, s.SocketPath)
	for tag, a := range s.TaggedAddresses {
		m = m.nested(15, message{}.string(1, tag).nested(2, message{}.string(1, a.Address).int(2, a.Port)))
	}
	if s.Locality != nil {
		m = m.nested(19, encodeLocality(s.Locality))
	}
	return m, nil
}

func encodeProxy(p *catalog.Proxy) (message, error) {
	var transparent message
	if t := p.TransparentProxy; t != nil {
		transparent = transparent.int(1, t.OutboundListenerPort).bool(2, t.DialedDirectly)
	}
	m := message{}.string(1, p.DestinationServiceName).string(2, p.DestinationServiceID).
		string(3, p.LocalServiceAddress).int(4, p.LocalServicePort).
		nested(7, message{}.string(1, p.MeshGateway.Mode)).nested(8, encodeExpose(&p.Expose)).
		string(9, p.Mode).nested(10, transparent).string(11, p.LocalServiceSocketPath).
		nested(13, encodeAccessLogs(p.AccessLogs))
	for _, e := range p.EnvoyExtensions {
		extension, err := message{}.string(1, e.Name).bool(2, e.Required).object(3, e.Arguments)
		if err != nil {
			return nil, err
		}
		m = m.nested(12, extension)
	}
	for i := range p.Upstreams {
		upstream, err := encodeUpstream(&p.Upstreams[i])
		if err != nil {
			return nil, err
		}
		m = m.nested(6, upstream)
	}
	return m.object(5, p.Config)
}

func encodeAccessLogs(l *catalog.AccessLogs) message {
	if l == nil {
		return nil
	}
	return message{}.bool(1, l.Enabled).bool(2, l.DisableListenerLogs).string(3, l.Type).string(4, l.Path).
		string(5, l.JSONFormat).string(6, l.TextFormat)
}

func encodeExpose(e *catalog.Expose) message {
	m := message{}.bool(1, e.Checks)
	for _, p := range e.Paths {
		m = m.nested(2, message{}.int(1, p.ListenerPort).string(2, p.Path).int(3, p.LocalPathPort).string(4, p.Protocol))
	}
	return m
}

func encodeUpstream(u *catalog.Upstream) (message, error) {
	return message{}.string(1, u.DestinationType).string(3, u.DestinationName).string(4, u.Datacenter).
		string(5, u.LocalBindAddress).int(6, u.LocalBindPort).nested(8, message{}.string(1, u.MeshGateway.Mode)).
		string(10, u.LocalBindSocketPath).string(11, u.LocalBindSocketMode).string(13, u.DestinationPeer).
		object(7, u.Config)
}

func encodeCheck(c *catalog.Check) message {
	return message{}.string(1, c.Node).string(2, c.CheckID).string(3, c.Name).string(4, c.Status).string(5, c.Notes).
		string(6, c.Output).string(7, c.ServiceID).string(8, c.ServiceName).strings(9, c.ServiceTags).
		nested(10, encodeDefinition(&c.Definition)).nested(11, encodeIndexes(c.CreateIndex, c.ModifyIndex)).
		string(12, c.Type).nested(13, nil).int(14, c.ExposedPort).string(15, c.Interval).string(16, c.Timeout)
}

func encodeDefinition(d *catalog.CheckTarget) message {
	m := message{}.string(1, d.HTTP).bool(2, d.TLSSkipVerify).string(4, d.Method).string(5, d.TCP).
		duration(6, d.Interval).duration(7, d.Timeout).duration(8, d.DeregisterCriticalServiceAfter).
		strings(10, d.ScriptArgs).string(11, d.DockerContainerID).string(12, d.Shell).
		string(13, d.GRPC).bool(14, d.GRPCUseTLS).string(15, d.AliasNode).string(16, d.AliasService).
		duration(17, d.TTL).string(18, d.Body).string(19, d.TLSServerName).string(20, d.H2PING).bool(21, d.H2PingUseTLS).
		bool(22, d.DisableRedirects).string(23, d.UDP).string(24, d.OSService).bool(25, d.TCPUseTLS)
	for name, values := range d.Header {
		m = m.nested(3, message{}.string(1, name).nested(2, message{}.strings(1, values)))
	}
	return m
}
