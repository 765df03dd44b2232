package catalogsync

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"lictor/internal/test/kit/proccluster"
	"lictor/internal/test/kit/testport"
)

// BenchmarkFirstSync runs the program in LICTOR_K8S_BINARY against 1,000 Services with ten pods each. It then makes pods unready,
// one at a time, so that the peak memory includes reads of the full node.
func BenchmarkFirstSync(b *testing.B) {
	binary := os.Getenv("LICTOR_K8S_BINARY")
	if binary == "" {
		b.Skip("run make bench SUITE=k8s")
	}
	w := newWorld(b)
	put := func(service int, firstPod string) {
		var pods []string
		for pod := range 10 {
			pods = append(pods, fmt.Sprintf("10.%d.%d.%d pod=pod-%032d node=node-%[3]d zone=zone-a", service/250, service%250, pod+1, service*10+pod))
		}
		pods[0] += firstPod
		name := fmt.Sprint("service-", service)
		w.kube.put(kubeService(name), kubeSlice(name, pods...))
	}
	for service := range 1000 {
		put(service, "")
	}
	r := &replica{world: w, listen: testport.Addr(b)}
	program := proccluster.NewProcess(b, "sync", proccluster.Command{Path: binary,
		Args: []string{"sync", "-kubeconfig", w.kube.kubeconfig, "-http-addr", w.address, "-token-file", w.tokenFile, "-listen", r.listen}})
	began := time.Now()
	must(b, program.Start())
	r.awaitMetric("instances 10000")
	b.ReportMetric(time.Since(began).Seconds(), "first-sync-s")

	var delays []time.Duration
	for service := range 100 {
		began = time.Now()
		put(service, " unready")
		for !strings.Contains(w.instances(fmt.Sprintf("service-%d-app", service)), critical) && time.Since(began) < time.Minute {
			time.Sleep(time.Millisecond)
		}
		delays = append(delays, time.Since(began))
		time.Sleep(100 * time.Millisecond)
	}
	slices.Sort(delays)
	b.ReportMetric(delays[len(delays)/2].Seconds()*1000, "unready-median-ms")
	b.ReportMetric(slices.Max(delays).Seconds()*1000, "unready-max-ms")
	b.ReportMetric(program.Usage().PeakMemory, "peak-MiB")
}
