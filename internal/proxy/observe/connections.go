package observe

import "lictor/internal/foundation/telemetry"

// A Connection describes a connection of a tcp service. Its fields are those of Request.
type Connection struct {
	Inbound          bool
	Source, Upstream string
}

type connectionSeries struct {
	total, denied *telemetry.Counter
	open          *telemetry.Gauge
}

func (m *metrics) newConnectionSeries(r route, _ struct{}) *connectionSeries {
	labels := r.peerLabels()
	s := &connectionSeries{total: m.registry.Counter("mesh.proxy.tcp.relayed", labels...), open: m.registry.Gauge("mesh.proxy.tcp.open", labels...)}
	if r.inbound {
		s.denied = m.registry.Counter("mesh.proxy.tcp.denied", labels...)
	}
	return s
}

func (m *metrics) connection(c Connection) *connectionSeries {
	return m.connections.get(route{inbound: c.Inbound, source: c.Source, upstream: c.Upstream}, struct{}{})
}

// RecordRelay counts a relayed connection, which is open until the caller calls closed.
func (o *Observer) RecordRelay(c Connection) (closed func()) {
	s := o.metrics.connection(c)
	s.total.Inc()
	s.open.Add(1)
	return func() { s.open.Add(-1) }
}

// RecordDenial counts an inbound connection that the proxy refused or closed because its source is not authorized.
func (o *Observer) RecordDenial(c Connection) { o.metrics.connection(c).denied.Inc() }
