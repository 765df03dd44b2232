package telemetry

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"
)

const (
	// pushPeriod is how often changed metrics are pushed.
	pushPeriod = time.Second
	// gaugeEvery is the number of pushes after which all gauges are sent, even unchanged ones.
	gaugeEvery = 10
	// timerLineBudget is the number of lines that all timers share in a push to statsd, whose socket must hold the burst.
	timerLineBudget = 800
	// minTimerLines and maxTimerLines are the range of the limit for one timer.
	minTimerLines, maxTimerLines = 25, 200
	// slowMillis is the duration above which statsd gets a timer's slowest value by itself.
	slowMillis = 1000
)

// pusher sends changed metrics to statsd, statsite and DogStatsD. Its run goroutine owns all fields.
type pusher struct {
	r       *Registry
	sinks   []*sink
	samples map[*Sample]histogram
	gauges  map[string]float64
	pushes  int

	timerLines uint64 // the limit for one timer in this push to statsd
}

// newPusher returns nil if no collector is configured.
func newPusher(ctx context.Context, r *Registry) (*pusher, error) {
	p := &pusher{
		r:       r,
		samples: map[*Sample]histogram{},
		gauges:  map[string]float64{},
	}
	p.add(statsd, r.cfg.StatsdAddress)
	p.add(statsite, r.cfg.StatsiteAddress)
	p.add(dogstatsd, r.cfg.DogstatsdAddr)
	if len(p.sinks) == 0 {
		return nil, nil
	}
	if r.cfg.RetryFailedConnection {
		return p, nil
	}
	for _, s := range p.sinks {
		err := s.dialer.Resolve(ctx, s.protocol.network, s.address) // there is no second attempt
		if err == nil {
			err = s.connect(ctx)
		}
		if err != nil {
			p.close()
			return nil, fmt.Errorf("connect to %s: %w (retry_failed_connection is off)", s.protocol.name, err)
		}
	}
	return p, nil
}

func (p *pusher) add(proto protocol, address string) {
	if address == "" {
		return
	}
	if path, ok := strings.CutPrefix(address, "unix://"); ok {
		proto.network, address = "unixgram", path
	}
	s := &sink{protocol: proto, address: address, log: p.r.log, problems: p.r.cfg.Problems}
	if proto.tags {
		s.tags = strings.Join(p.r.cfg.DogstatsdTags, ",")
	}
	p.sinks = append(p.sinks, s)
}

// run pushes until ctx is canceled, then pushes one final time.
func (p *pusher) run(ctx context.Context) {
	defer p.close()
	ticker := time.NewTicker(pushPeriod)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
			p.push(ctx)
		case <-ctx.Done():
			last, cancel := context.WithTimeout(context.WithoutCancel(ctx), pushPeriod)
			defer cancel()
			p.push(last)
			return
		}
	}
}

func (p *pusher) close() {
	for _, s := range p.sinks {
		s.close()
	}
}

func (p *pusher) push(ctx context.Context) {
	p.pushGauges()
	for _, c := range p.r.counters.list() {
		now := c.read(false)
		if delta := now.sum - c.pushed; delta > 0 && p.r.allows(c.seriesID, false) {
			p.write(c.seriesID, p.r.fullName(c.name), point{value: delta, kind: "c"})
		}
		c.pushed = now.sum
	}
	p.pushSamples()
	for _, s := range p.sinks {
		s.flush(ctx)
	}
	p.pushes++
}

// pushGauges sends the stored gauges that changed or, on every tenth push, all gauges.
func (p *pusher) pushGauges() {
	all := p.pushes%gaugeEvery == 0
	p.r.eachStoredGauge(func(id seriesID, value float64) {
		key := id.key()
		if prev, ok := p.gauges[key]; all || !ok || prev != value {
			p.gauges[key] = value
			p.pushGauge(id, value)
		}
	})
	if all {
		p.r.eachComputedGauge(p.pushGauge)
	}
}

func (p *pusher) pushGauge(id seriesID, value float64) {
	p.write(id, p.r.nameWithHost(id.name), point{value: value, kind: "g"})
}

// pushSamples sends the timers that have new values.
func (p *pusher) pushSamples() {
	var changed []*Sample
	var deltas []histogram
	for _, s := range p.r.samples.list() {
		now := s.read()
		if delta := now.since(p.samples[s]); delta.count > 0 && p.r.allows(s.seriesID, false) {
			changed, deltas = append(changed, s), append(deltas, delta)
		}
		p.samples[s] = now
	}
	p.timerLines = linesPerTimer(deltas)
	for i, s := range changed {
		p.pushSample(s, deltas[i])
	}
}

// linesPerTimer halves the limit for one timer until all timers fit timerLineBudget, or it reaches minTimerLines.
func linesPerTimer(timers []histogram) uint64 {
	for limit := uint64(maxTimerLines); ; limit /= 2 {
		var total uint64
		for _, h := range timers {
			total += min(h.count, limit)
		}
		if total <= timerLineBudget || limit <= minTimerLines {
			return limit
		}
	}
}

// pushSample sends one point per bucket with new values. It scales the bucket midpoints, by at most 10%, so that the sum sent
// matches the sum observed.
func (p *pusher) pushSample(s *Sample, delta histogram) {
	scale := 1.0
	if estimate := delta.estimatedSum(); estimate > 0 && delta.sum > 0 {
		scale = min(max(delta.sum/estimate, 0.9), 1.1)
	}
	points := make([]point, len(delta.buckets))
	for i, b := range delta.buckets {
		points[i] = point{value: delta.value(b) * scale, kind: "ms", count: b.count}
	}
	p.write(s.seriesID, p.r.fullName(s.name), points...)
}

// unweighted returns the lines of a sample's ascending values for statsd, which gives each line the same weight. A group would hide
// one slow request from alerts on the maximum, but a line of its own raises the mean, so only a value above slowMillis gets one.
func (p *pusher) unweighted(name string, points []point) []point {
	slowest := points[len(points)-1]
	if slowest.value <= slowMillis {
		return equalGroups(points, p.timerLines)
	}
	if d, _ := p.r.exporter.declared().find(name); d.Type == "sample" { // not in milliseconds
		return equalGroups(points, p.timerLines)
	}
	rest := slices.Clone(points)
	rest[len(rest)-1].count--
	slowest.count = 1
	return append(equalGroups(rest, p.timerLines-1), slowest)
}

// equalGroups divides a timer's ascending values into at most limit groups of one size, and returns their means.
// The last group has the remainder, which keeps the count exact. It takes the lowest values, which distort the mean least.
func equalGroups(points []point, limit uint64) (groups []point) {
	var left uint64
	for _, pt := range points {
		left += pt.count
	}
	size := (left + limit - 1) / limit
	sum, count := 0.0, uint64(0)
	for _, pt := range slices.Backward(points) {
		for pt.count > 0 {
			n := min(pt.count, size-count)
			sum, count = sum+pt.value*float64(n), count+n
			pt.count, left = pt.count-n, left-n
			if count == size || left == 0 {
				groups = append(groups, point{value: sum / float64(count), kind: pt.kind, count: count})
				sum, count = 0, 0
			}
		}
	}
	return groups
}

// estimatedSum returns the sum of the values as estimated from the buckets.
func (r histogram) estimatedSum() float64 {
	sum := 0.0
	for _, b := range r.buckets {
		sum += r.value(b) * float64(b.count)
	}
	return sum
}

// write buffers one or more points of a series for each collector.
func (p *pusher) write(id seriesID, name string, points ...point) {
	alias, hasAlias := aliasLabels(id)
	for _, s := range p.sinks {
		sinkName, sinkPoints := name, points
		if s.protocol.tags {
			sinkName = p.r.fullName(id.name) // DogStatsD identifies the host itself
		}
		if s.protocol.unweighted && points[0].kind == "ms" {
			sinkPoints = p.unweighted(id.name, points)
		}
		for _, pt := range sinkPoints {
			s.write(sinkName, id.labels, pt)
			if hasAlias && !s.protocol.tags {
				s.write(sinkName, alias, pt)
			}
		}
	}
}
