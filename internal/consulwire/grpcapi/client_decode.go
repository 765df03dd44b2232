package grpcapi

import (
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"

	"lictor/catalog"
	"lictor/internal/consulwire/outbound"
)

// The decoders in this file reverse the encoders in events.go and health.go.

func decodeEvent(m message) (*outbound.HealthEvent, error) {
	d, e := new(decoder), new(outbound.HealthEvent)
	update := func(m message) error {
		entry := &catalog.Entry{Node: new(catalog.Node), Service: new(catalog.Instance)}
		u := outbound.HealthUpdate{Entry: entry, Size: len(m)}
		err := d.decode(m, fields{1: &u.Deregister, 2: fields{
			1: d.node(entry.Node), 2: d.service(entry.Service),
			3: repeated(d, &entry.Checks, func(c **catalog.Check) fields {
				*c = new(catalog.Check)
				return d.check(*c)
			}),
		}})
		e.Updates = append(e.Updates, u)
		return err
	}
	err := d.decode(m, fields{
		eventIndex: &e.Index, eventEndOfSnapshot: &e.EndOfSnapshot, eventNewSnapshot: &e.NewSnapshot, eventHealth: update,
		eventBatch: fields{1: fields{eventIndex: new(uint64), eventHealth: update}},
	})
	e.UnknownFields = d.skipped
	return e, err
}

// repeated returns the destination of a repeated message.
func repeated[T any](d *decoder, list *[]T, fieldsOf func(*T) fields) func(message) error {
	return func(m message) error {
		var item T
		err := d.decode(m, fieldsOf(&item))
		*list = append(*list, item)
		return err
	}
}

// optional returns the destination of a message that may be absent.
func optional[T any](d *decoder, to **T, fieldsOf func(*T) fields) func(message) error {
	return func(m message) error {
		*to = new(T)
		return d.decode(m, fieldsOf(*to))
	}
}

// mapEntry returns the destination of a map with string keys. valueOf returns the destination of one value.
func mapEntry[M ~map[string]V, V any](d *decoder, to *M, valueOf func(*V) any) func(message) error {
	return func(m message) error {
		var key string
		var value V
		err := d.decode(m, fields{1: &key, 2: valueOf(&value)})
		if *to == nil {
			*to = M{}
		}
		(*to)[key] = value
		return err
	}
}

func (d *decoder) stringMap(to *map[string]string) func(message) error {
	return mapEntry(d, to, func(value *string) any { return value })
}

func (d *decoder) duration(to *catalog.Duration) func(message) error {
	return func(m message) error {
		var seconds, nanoseconds uint64
		err := d.decode(m, fields{1: &seconds, 2: &nanoseconds})
		*to = catalog.Duration(time.Duration(seconds)*time.Second + time.Duration(nanoseconds))
		return err
	}
}

func (d *decoder) object(to *map[string]any) func(message) error {
	return func(m message) error {
		var object structpb.Struct
		err := proto.Unmarshal(m, &object)
		*to = object.AsMap()
		return err
	}
}

func (d *decoder) locality(to **catalog.Locality) func(message) error {
	return optional(d, to, func(l *catalog.Locality) fields { return fields{1: &l.Region, 2: &l.Zone} })
}

func (d *decoder) node(n *catalog.Node) fields {
	return fields{1: &n.ID, 2: &n.Node, 3: &n.Address, 4: &n.Datacenter, 5: d.stringMap(&n.TaggedAddresses), 6: d.stringMap(&n.Meta),
		7: fields{1: &n.CreateIndex, 2: &n.ModifyIndex}, 10: d.locality(&n.Locality)}
}

func (d *decoder) service(s *catalog.Instance) fields {
	return fields{
		1: &s.Kind, 2: &s.ID, 3: &s.Service, 4: &s.Tags, 5: &s.Address, 6: d.stringMap(&s.Meta), 7: &s.Port,
		8: optional(d, &s.Weights, func(w *catalog.Weights) fields { return fields{1: &w.Passing, 2: &w.Warning} }),
		9: &s.EnableTagOverride, 11: d.proxy(&s.Proxy), 12: fields{1: &s.Connect.Native}, 14: fields{1: &s.CreateIndex, 2: &s.ModifyIndex},
		15: mapEntry(d, &s.TaggedAddresses, func(a *catalog.ServiceAddress) any { return fields{1: &a.Address, 2: &a.Port} }),
		17: &s.SocketPath, 19: d.locality(&s.Locality),
	}
}

func (d *decoder) proxy(p *catalog.Proxy) fields {
	return fields{
		1: &p.DestinationServiceName, 2: &p.DestinationServiceID, 3: &p.LocalServiceAddress, 4: &p.LocalServicePort,
		5: d.object(&p.Config), 6: repeated(d, &p.Upstreams, d.upstream), 7: fields{1: &p.MeshGateway.Mode},
		8: fields{1: &p.Expose.Checks, 2: repeated(d, &p.Expose.Paths, func(e *catalog.ExposePath) fields {
			return fields{1: &e.ListenerPort, 2: &e.Path, 3: &e.LocalPathPort, 4: &e.Protocol}
		})},
		9: &p.Mode,
		10: optional(d, &p.TransparentProxy, func(t *catalog.TransparentProxy) fields {
			return fields{1: &t.OutboundListenerPort, 2: &t.DialedDirectly}
		}),
		11: &p.LocalServiceSocketPath,
		12: repeated(d, &p.EnvoyExtensions, func(e *catalog.EnvoyExtension) fields {
			return fields{1: &e.Name, 2: &e.Required, 3: d.object(&e.Arguments)}
		}),
		13: optional(d, &p.AccessLogs, func(l *catalog.AccessLogs) fields {
			return fields{1: &l.Enabled, 2: &l.DisableListenerLogs, 3: &l.Type, 4: &l.Path, 5: &l.JSONFormat, 6: &l.TextFormat}
		}),
	}
}

func (d *decoder) upstream(u *catalog.Upstream) fields {
	return fields{1: &u.DestinationType, 3: &u.DestinationName, 4: &u.Datacenter, 5: &u.LocalBindAddress, 6: &u.LocalBindPort,
		7: d.object(&u.Config), 8: fields{1: &u.MeshGateway.Mode}, 10: &u.LocalBindSocketPath, 11: &u.LocalBindSocketMode, 13: &u.DestinationPeer}
}

func (d *decoder) check(c *catalog.Check) fields {
	return fields{1: &c.Node, 2: &c.CheckID, 3: &c.Name, 4: &c.Status, 5: &c.Notes, 6: &c.Output, 7: &c.ServiceID, 8: &c.ServiceName,
		9: &c.ServiceTags, 10: d.definition(&c.Definition), 11: fields{1: &c.CreateIndex, 2: &c.ModifyIndex}, 12: &c.Type,
		14: &c.ExposedPort, 15: &c.Interval, 16: &c.Timeout}
}

func (d *decoder) definition(t *catalog.CheckTarget) fields {
	return fields{
		1: &t.HTTP, 2: &t.TLSSkipVerify, 3: mapEntry(d, &t.Header, func(values *[]string) any { return fields{1: values} }),
		4: &t.Method, 5: &t.TCP, 6: d.duration(&t.Interval), 7: d.duration(&t.Timeout), 8: d.duration(&t.DeregisterCriticalServiceAfter),
		9:  new(uint64), // OutputMaxSize, which is also dropped from the reply to an RPC
		10: &t.ScriptArgs, 11: &t.DockerContainerID, 12: &t.Shell, 13: &t.GRPC, 14: &t.GRPCUseTLS, 15: &t.AliasNode, 16: &t.AliasService,
		17: d.duration(&t.TTL), 18: &t.Body, 19: &t.TLSServerName, 20: &t.H2PING, 21: &t.H2PingUseTLS, 22: &t.DisableRedirects,
		23: &t.UDP, 24: &t.OSService, 25: &t.TCPUseTLS,
	}
}
