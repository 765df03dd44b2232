//go:build e2e && linux

package production

import (
	"fmt"
	"maps"
	"slices"

	"lictor/internal/test/kit/proccluster"
)

const traefikStatic = `
global: {checkNewVersion: false, sendAnonymousUsage: false}
log: {level: INFO}
entryPoints:
  web: {address: ":7100"}
`

func testTraefik(h *programHost) {
	config := h.write("traefik.yaml", traefikStatic+h.settings("traefik.yaml"))
	traefik := h.start("traefik", "traefik", "--configFile="+config)
	proxy := h.api(7100)
	awaitRoutes := func(want ...string) {
		h.Helper()
		h.await(traefik, fmt.Sprintf("Traefik routes to %q", want), func() error {
			reached := map[string]bool{}
			for range 6 { // several turns of the round robin
				var id string
				if err := proxy.Call("GET", "/id", nil, &id); err != nil {
					return err
				}
				reached[id] = true
			}
			if got := slices.Sorted(maps.Keys(reached)); !slices.Equal(got, want) {
				return fmt.Errorf("it routes to %q", got)
			}
			return nil
		})
	}
	tags := []string{"traefik.enable=true", "traefik.http.routers.shop.rule=Path(`/id`)"}
	first := h.startInstance("shop", 7101, tags...)
	awaitRoutes(first)

	h.leaderChange()
	awaitRoutes(first)
	second := h.startInstance("shop", 7102, tags...)
	awaitRoutes(first, second)
	proccluster.Must(h, h.agent.Call("PUT", "/v1/agent/check/fail/service:"+first, nil, nil))
	awaitRoutes(second)
}

func testPrometheus(h *programHost) {
	// The documented block ends inside its job, so further keys of the job can follow.
	config := h.write("prometheus.yaml", "global: {scrape_interval: 2s}\n"+h.settings("prometheus.yaml")+"    metrics_path: /metrics.txt\n")
	first := h.startInstance("worker", 7201, "metrics")
	prometheus := h.start("prometheus", "prometheus", "--config.file="+config, "--storage.tsdb.path=data", "--web.listen-address=:7200")
	api := h.api(7200)
	awaitTargets := func(want ...string) {
		h.Helper()
		h.await(prometheus, fmt.Sprintf("Prometheus scrapes %q", want), func() error {
			var response struct {
				Data struct {
					ActiveTargets []struct {
						DiscoveredLabels map[string]string
						Health           string
					}
				}
			}
			if err := api.Call("GET", "/api/v1/targets", nil, &response); err != nil {
				return err
			}
			var got []string
			for _, target := range response.Data.ActiveTargets {
				got = append(got, target.DiscoveredLabels["__meta_consul_service_id"]+" "+target.Health)
			}
			if slices.Sort(got); !slices.Equal(got, want) {
				return fmt.Errorf("its targets are %q", got)
			}
			return nil
		})
	}
	awaitTargets(first + " up")

	h.leaderChange()
	second := h.startInstance("worker", 7202, "metrics")
	awaitTargets(first+" up", second+" up")
	proccluster.Must(h, h.agent.Call("PUT", "/v1/agent/service/deregister/"+first, nil, nil))
	awaitTargets(second + " up")
}
