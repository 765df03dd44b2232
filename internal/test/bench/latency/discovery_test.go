//go:build bench && linux

package latency

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/miekg/dns"

	"lictor/internal/test/kit/proccluster"
)

const (
	instances     = 21
	checkInterval = 30 * time.Second
	pollInterval  = 20 * time.Millisecond
)

// medianFirstAnswer returns the median time from a registration to its first DNS answer, in ms. The instances wait at the same time,
// because each may need a whole interval.
func (c *client) medianFirstAnswer(b *testing.B) float64 {
	times, errs := make([]float64, instances), make([]error, instances)
	var waiting sync.WaitGroup
	for i := range instances {
		waiting.Go(func() {
			start := time.Now()
			errs[i] = c.registerAndResolve(b, fmt.Sprint("ready-", i))
			times[i] = time.Since(start).Seconds() * 1000
		})
		time.Sleep(100 * time.Millisecond)
	}
	waiting.Wait()
	proccluster.Must(b, errors.Join(errs...))
	slices.Sort(times)
	return times[instances/2]
}

// registerAndResolve registers an instance whose check requests the agent's own API, and waits until DNS returns it.
func (c *client) registerAndResolve(b *testing.B, name string) error {
	check := object{"HTTP": c.URL + "/v1/status/leader", "Interval": checkInterval.String()}
	if err := c.Call("PUT", "/v1/agent/service/register", object{"Name": name, "Port": 80, "Check": check}, nil); err != nil {
		return err
	}
	conn, err := c.HTTP.Transport.(*http.Transport).DialContext(b.Context(), "udp", c.Addr("dns")) // in the agent's namespace
	if err != nil {
		return err
	}
	defer conn.Close()
	for end := time.Now().Add(2 * checkInterval); time.Now().Before(end); time.Sleep(pollInterval) {
		query := new(dns.Msg).SetQuestion(name+".service.consul.", dns.TypeA)
		response, _, err := new(dns.Client).ExchangeWithConn(query, &dns.Conn{Conn: conn})
		if err != nil || len(response.Answer) > 0 {
			return err
		}
	}
	return fmt.Errorf("no DNS answer for %s within %s", name, 2*checkInterval)
}
