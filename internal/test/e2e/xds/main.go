// Command xds connects to an agent as Envoy does and compares what it is sent with a recording.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"time"

	clusterv3 "github.com/envoyproxy/go-control-plane/envoy/config/cluster/v3"
)

type options struct {
	bin, scenarios, run string
	envoy               string
	record, keep        bool
	jobs, lines         int
	timeout             time.Duration
}

func main() {
	var o options
	flag.StringVar(&o.bin, "bin", "", "the binary under test")
	flag.StringVar(&o.scenarios, "scenarios", "scenarios", "the directory of scenarios")
	flag.StringVar(&o.run, "run", "", "only scenarios whose name matches this regular expression")
	flag.StringVar(&o.envoy, "envoy", "1.33.2", "the version of Envoy that the proxies report")
	flag.BoolVar(&o.record, "record", false, "replace the recordings with what the binary sends")
	flag.BoolVar(&o.keep, "keep", false, "keep the agents' directories, with configuration and log")
	flag.IntVar(&o.jobs, "j", 3, "scenarios run at once")
	flag.IntVar(&o.lines, "lines", 20, "differences printed per scenario")
	flag.DurationVar(&o.timeout, "timeout", 10*time.Second, "how long a step may take to match")
	flag.Parse()

	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	passed, failed, err := runAll(ctx, o)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(2)
	}
	fmt.Printf("%d passed, %d failed\n", passed, failed)
	if failed > 0 {
		os.Exit(1)
	}
}

func runAll(ctx context.Context, o options) (passed, failed int, err error) {
	if _, ok := any(&clusterv3.Cluster{}).(interface{ ValidateAll() error }); !ok {
		return 0, 0, errors.New("cannot validate resources: build without the tag disable_pgv")
	}
	if o.bin == "" {
		return 0, 0, errors.New("-bin is required")
	}
	if o.bin, err = filepath.Abs(o.bin); err != nil {
		return 0, 0, err
	}
	only, err := regexp.Compile(o.run)
	if err != nil {
		return 0, 0, fmt.Errorf("-run: %w", err)
	}
	scenarios, err := loadScenarios(o.scenarios, only)
	if err != nil {
		return 0, 0, err
	}
	var (
		wg    sync.WaitGroup
		mu    sync.Mutex // guards the counts and the output
		slots = make(chan struct{}, max(o.jobs, 1))
	)
	for _, s := range scenarios {
		slots <- struct{}{}
		wg.Go(func() {
			defer func() { <-slots }()
			start := time.Now()
			err := runScenario(ctx, o, s)
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				failed++
				fmt.Printf("FAIL %s: %s\n", s.name, strings.ReplaceAll(err.Error(), "\n", "\n     "))
				return
			}
			passed++
			fmt.Printf("ok   %s (%d steps, %.1fs)\n", s.name, len(s.Steps), time.Since(start).Seconds())
		})
	}
	wg.Wait()
	return passed, failed, nil
}
