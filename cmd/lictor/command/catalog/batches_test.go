package catalog

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"lictor/catalog"
)

func numberedServices(n int) (services []*catalog.ServiceDefinition) {
	for i := range n {
		services = append(services, &catalog.ServiceDefinition{Name: fmt.Sprint("s", i), Check: &catalog.CheckDefinition{TTL: catalog.Duration(time.Minute)}})
	}
	return services
}

func TestBatchesOverlapAndReportInOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		services, start := numberedServices(200), time.Now()
		send := func(*catalog.ServiceDefinition) error {
			time.Sleep(time.Second)
			return nil
		}
		var reported []*catalog.ServiceDefinition
		for s := range sendInBatches(services, servicesOrdered, send, false) {
			reported = append(reported, s)
		}
		if !slices.Equal(reported, services) {
			t.Error("the results are not in the order of the services")
		}
		if elapsed := time.Since(start); elapsed != 52*time.Second { // 1, 1 and 2 requests, and then four at a time
			t.Errorf("200 requests of a second each took %s", elapsed)
		}
	})
}

// The programs of a host share its connections to the agent, and their blocking queries may use most of them.
func TestBatchesNeedFewConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		free := make(chan struct{}, 5)
		send := func(*catalog.ServiceDefinition) error {
			select {
			case free <- struct{}{}:
			default:
				return errors.New("too many connections")
			}
			time.Sleep(time.Second)
			<-free
			return nil
		}
		for s, err := range sendInBatches(numberedServices(200), servicesOrdered, send, false) {
			if err != nil {
				t.Errorf("%s: %v", s.Name, err)
			}
		}
	})
}

func TestFailureEndsAfterItsBatch(t *testing.T) {
	for _, c := range []struct {
		failing   string
		keepGoing bool
		want      int
	}{{"s0", false, 1}, {"s1", false, 2}, {"s5", false, 8}, {"s5", true, 20}} {
		send := func(s *catalog.ServiceDefinition) error {
			if s.Name == c.failing {
				return errors.New("refused")
			}
			return nil
		}
		reported := 0
		for s, err := range sendInBatches(numberedServices(20), servicesOrdered, send, c.keepGoing) {
			reported++
			if (err != nil) != (s.Name == c.failing) {
				t.Errorf("%+v: the result of %s is %v", c, s.Name, err)
			}
		}
		if reported != c.want {
			t.Errorf("%+v: got %d results", c, reported)
		}
	}
}

func TestOrderedServicesAreInSeparateBatches(t *testing.T) {
	for name, third := range map[string]*catalog.ServiceDefinition{
		"same ID":        {Name: "other", ID: "s0"},
		"same check ID":  {Name: "other", Check: &catalog.CheckDefinition{CheckID: "service:s0"}},
		"has a sidecar":  {Name: "other", Connect: &catalog.ConnectDefinition{SidecarService: &catalog.ServiceDefinition{}}},
		"is a sidecar":   {ID: "s0-sidecar-proxy"},
		"exposes checks": {Name: "other", Proxy: &catalog.Proxy{Expose: catalog.Expose{Checks: true}}},
	} {
		if batch := nextBatch(append(numberedServices(2), third), 32, servicesOrdered); len(batch) != 2 {
			t.Errorf("%s: the batch has %d services, want 2", name, len(batch))
		}
	}
}
