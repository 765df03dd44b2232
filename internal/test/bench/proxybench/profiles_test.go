//go:build bench && linux

package proxybench

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"lictor/internal/test/kit/testport"
)

// A profiler saves Go profiles of a pair of built-in proxies. A nil profiler does nothing.
type profiler struct {
	dir   string
	addrs [2]string // the -pprof-addr of the inbound and the outbound proxy
}

// newProfiler returns nil unless PROFILES is set.
func newProfiler(b *testing.B) *profiler {
	dir := os.Getenv("PROFILES")
	if dir == "" {
		return nil
	}
	must(b, os.MkdirAll(dir, 0o755))
	return &profiler{dir, [2]string{testport.Addr(b), testport.Addr(b)}}
}

// saveCPU profiles an extra round, so that profiling does not affect the CPU results.
func (p *profiler) saveCPU(b *testing.B, conns connections) {
	if p == nil {
		return
	}
	var wg sync.WaitGroup
	wg.Go(func() { conns.load(b, 5*time.Second) })
	p.save(b, "cpu", "profile?seconds=5")
	wg.Wait()
	p.save(b, "allocs", "allocs")
}

func (p *profiler) save(b *testing.B, name, path string) {
	if p == nil {
		return
	}
	var wg sync.WaitGroup
	for i, direction := range directions() {
		wg.Go(func() {
			file := filepath.Join(p.dir, direction+"-"+name+".pprof")
			if err := download("http://"+p.addrs[i]+"/debug/pprof/"+path, file); err != nil {
				b.Error(err)
			}
		})
	}
	wg.Wait()
}

func download(url, file string) error {
	response, err := http.Get(url)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("GET %s: %s", url, response.Status)
	}
	data, err := io.ReadAll(response.Body)
	if err != nil {
		return err
	}
	return os.WriteFile(file, data, 0o644)
}
