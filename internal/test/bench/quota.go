//go:build linux

package main

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	quotaRate    = 100 // the flooding token's limit for reads and for writes, per second
	floodFactor  = 10
	callerRate   = 200 // reads and writes of the other caller, each per second
	pacedClients = 16

	rootToken   = "00000000-0000-4000-8000-000000000001"
	tenantToken = "00000000-0000-4000-8000-000000000002"
	tenantID    = "00000000-0000-4000-8000-000000000003"
)

// quotaFlood measures one token's latency while another is quiet, and while that one sends ten times its rate limits.
func quotaFlood(bin string, o options, r *report) error {
	extra := map[string]any{"acl": map[string]any{"enabled": true, "default_policy": "allow", "tokens": map[string]any{"initial_management": rootToken}}}
	maps.Copy(extra, o.extra)
	o.extra = extra
	a, err := single(bin, o)
	if err != nil {
		return err
	}
	defer a.stop()
	if err := cmp.Or(
		a.put("/v1/acl/token?token="+rootToken, fmt.Sprintf(`{"AccessorID": %q, "SecretID": %q}`, tenantID, tenantToken)),
		a.put("/v1/operator/quota/tenant", fmt.Sprintf(`{"AccessorID": %q, "MaxReadRate": %d, "MaxWriteRate": %[2]d}`, tenantID, quotaRate)),
	); err != nil {
		return err
	}
	quiet, err := pacedReadsAndWrites(a.http, rootToken, callerRate, o.dur)
	if err != nil {
		return err
	}
	var flood [2]pacedStat
	var floodErr error
	var flooding sync.WaitGroup
	flooding.Go(func() { flood, floodErr = pacedReadsAndWrites(a.http, tenantToken, floodFactor*quotaRate, o.dur) })
	flooded, err := pacedReadsAndWrites(a.http, rootToken, callerRate, o.dur)
	if flooding.Wait(); err != nil || floodErr != nil {
		return cmp.Or(err, floodErr)
	}
	for i, what := range []string{"read", "write"} {
		if flooded[i].refused > 0 {
			return fmt.Errorf("%d %ss of the other token were refused", flooded[i].refused, what)
		}
		r.add("quota", what+" p99 quiet", float64(quiet[i].p99.Microseconds()), "us", "lower")
		r.add("quota", what+" p99 flooded", float64(flooded[i].p99.Microseconds()), "us", "lower")
		r.add("quota", what+" p99 flooded/quiet", float64(flooded[i].p99)/float64(quiet[i].p99), "x", "lower")
		r.add("quota", what+" flood sent", flood[i].rate(), "op/s", "higher")
		r.add("quota", what+" flood refused", 100*float64(flood[i].refused)/float64(flood[i].ops), "%", "higher")
	}
	return nil
}

// A pacedStat is what clients saw that sent requests at a fixed rate.
type pacedStat struct {
	stat
	refused int // responses with status 429
}

// pacedReadsAndWrites sends KV reads and KV writes, each at the given rate per second, and returns their results in that order.
func pacedReadsAndWrites(addr, token string, rate int, d time.Duration) (stats [2]pacedStat, err error) {
	var errs [2]error
	var wg sync.WaitGroup
	wg.Go(func() {
		stats[0], errs[0] = pacedLoad(addr, rate, d, func(buf []byte, _ int) []byte { return get(buf, "/v1/kv/ready?token="+token) })
	})
	stats[1], errs[1] = pacedLoad(addr, rate, d, func(buf []byte, i int) []byte {
		return put(buf, fmt.Sprintf("/v1/kv/bench/%d?flags=%d&token=%s", i%1000, time.Since(processStart), token), value) // the flags make each write a change
	})
	wg.Wait()
	return stats, errors.Join(errs[:]...)
}

var processStart = time.Now()

// pacedLoad sends requests on a fixed schedule, each over a connection that is free.
func pacedLoad(addr string, rate int, d time.Duration, next func(buf []byte, i int) []byte) (pacedStat, error) {
	latencies, errs := make([]time.Duration, max(1, int(d.Seconds()*float64(rate)))), make([]error, pacedClients)
	var sent, refused atomic.Int64
	var wg sync.WaitGroup
	begin := time.Now()
	for c := range pacedClients {
		wg.Go(func() {
			conn, err := net.Dial("tcp", addr)
			if errs[c] = err; err != nil {
				return
			}
			defer conn.Close()
			in := bufio.NewReader(conn)
			var buf []byte
			for i := int(sent.Add(1) - 1); i < len(latencies) && errs[c] == nil; i = int(sent.Add(1) - 1) {
				buf = next(buf[:0], i)
				time.Sleep(time.Until(begin.Add(time.Duration(i) * time.Second / time.Duration(rate))))
				start := time.Now()
				if _, errs[c] = conn.Write(buf); errs[c] != nil {
					return
				}
				code, err := readResponse(in)
				latencies[i], errs[c] = time.Since(start), err
				if code == 429 {
					refused.Add(1)
				} else if err == nil && code != 200 {
					errs[c] = fmt.Errorf("status %d", code)
				}
			}
		})
	}
	wg.Wait()
	slices.Sort(latencies)
	n := len(latencies)
	return pacedStat{stat{n, time.Since(begin), latencies[n/2], latencies[n*99/100]}, int(refused.Load())}, errors.Join(errs...)
}
