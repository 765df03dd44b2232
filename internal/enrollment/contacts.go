package enrollment

import (
	"sync"
	"time"
)

// contacts is what a leader remembers of its exchanges with other datacenters. The next leader learns it again within seconds.
type contacts struct {
	mu          sync.Mutex         // guards all fields
	secondaries map[string]contact // on the primary; only members get an entry
	succeeded   time.Time          // on a secondary: its last successful request, or the election
	stepped     time.Time          // on a secondary: its last step of a CA rotation
	failure     error              // on a secondary: of its last request
}

type contact struct {
	time     time.Time
	progress Progress
}

func (c *contacts) begin() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.secondaries, c.succeeded, c.stepped, c.failure = map[string]contact{}, time.Now(), time.Now(), nil
}

func (c *contacts) end() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.secondaries, c.failure = nil, nil
}

func (c *contacts) record(datacenter string, p Progress) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.secondaries != nil {
		c.secondaries[datacenter] = contact{time.Now(), p}
	}
}

func (c *contacts) forget(datacenter string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.secondaries, datacenter)
}

// of returns a secondary's last report and its age. heard is false if this leader has none.
func (c *contacts) of(datacenter string) (age time.Duration, p Progress, heard bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	last, heard := c.secondaries[datacenter]
	return time.Since(last.time), last.progress, heard
}

func (c *contacts) recordOwn(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.failure = err; err == nil {
		c.succeeded = time.Now()
	}
}

// own returns why this datacenter's requests to the primary fail, and for how long they have.
func (c *contacts) own() (time.Duration, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.failure == nil {
		return 0, nil
	}
	return time.Since(c.succeeded), c.failure
}

func (c *contacts) recordStep() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.stepped = time.Now()
}

func (c *contacts) sinceStep() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	return time.Since(c.stepped)
}
