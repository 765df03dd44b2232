package observe

import (
	"context"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"time"

	"golang.org/x/net/netutil"

	"lictor/internal/foundation/logging"
	"lictor/internal/foundation/retry"
)

const (
	// maxScrapes limits the connections to the metrics port, which has no authentication.
	maxScrapes    = 16
	scrapeTimeout = 10 * time.Second
	rebindDelay   = 3 * time.Second
)

// A metricsServer serves /metrics on one address until stop is called.
type metricsServer struct {
	cancel  context.CancelFunc
	running sync.WaitGroup
}

// serveMetrics fails if it cannot listen on addr.
func serveMetrics(addr string, handler http.Handler, log *slog.Logger) (*metricsServer, error) {
	l, err := net.Listen("tcp", addr)
	if err != nil {
		return nil, err
	}
	return startServer(func(ctx context.Context) { serve(ctx, l, handler, log) }), nil
}

// serveMetricsWithRetries keeps trying to listen on addr. proxy-defaults gives all proxies of a host the same address, so a
// conflict must not stop their traffic.
func serveMetricsWithRetries(addr string, handler http.Handler, log *slog.Logger) *metricsServer {
	return startServer(func(ctx context.Context) {
		for first := true; ctx.Err() == nil; first = false {
			l, err := new(net.ListenConfig).Listen(ctx, "tcp", addr)
			if err == nil {
				serve(ctx, l, handler, log)
				return
			}
			if first {
				log.Warn("failed to serve metrics on envoy_prometheus_bind_addr, retrying", "address", addr, "error", err)
			}
			retry.Wait(ctx, nil, rebindDelay)
		}
	})
}

func startServer(run func(context.Context)) *metricsServer {
	ctx, cancel := context.WithCancel(context.Background())
	s := &metricsServer{cancel: cancel}
	s.running.Go(func() { run(ctx) })
	return s
}

// stop returns once the address is free.
func (s *metricsServer) stop() {
	s.cancel()
	s.running.Wait()
}

// serve runs until ctx ends, and closes l.
func serve(ctx context.Context, l net.Listener, handler http.Handler, log *slog.Logger) {
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", handler)
	server := &http.Server{
		Handler:        mux,
		ReadTimeout:    scrapeTimeout,
		WriteTimeout:   scrapeTimeout,
		MaxHeaderBytes: 16 << 10,
		ErrorLog:       logging.Standard(log, slog.LevelWarn),
	}
	server.SetKeepAlivesEnabled(false) // idle connections would count towards maxScrapes
	context.AfterFunc(ctx, func() { server.Close() })
	log.Info("serving metrics", "address", l.Addr().String())
	err := server.Serve(netutil.LimitListener(l, maxScrapes))
	if ctx.Err() == nil {
		log.Error("stopped serving metrics", "error", err)
	}
}
