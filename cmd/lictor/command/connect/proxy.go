package connect

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/pprof"
	"slices"
	"strconv"
	"strings"
	"time"

	"lictor/cmd/lictor/cli"
	"lictor/internal/apiclient"
	"lictor/internal/foundation/logging"
	"lictor/internal/foundation/sys/gctune"
	"lictor/internal/proxy"
)

// builtinProxy holds the flags of "lictor connect proxy".
type builtinProxy struct {
	config                                                          proxy.Config
	logging                                                         logging.Config
	sidecarFor, service, serviceAddr, listen, registerID, pprofAddr string
	upstreams                                                       cli.List
}

// NewProxy implements "lictor connect proxy".
func NewProxy(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	cn := c.ClientFlags(fs)
	var o builtinProxy
	fs.StringVar(&o.config.ProxyID, "proxy-id", "", "The proxy's service `ID` on the local agent. Environment: CONNECT_PROXY_ID.")
	fs.StringVar(&o.sidecarFor, "sidecar-for", "", "Run the sidecar registered for this service `ID`. Environment: CONNECT_SIDECAR_FOR.")
	fs.StringVar(&o.service, "service", "", "Run without a registration, with the identity of this service `name`.")
	fs.Var(&o.upstreams, "upstream", "With -service: make a service available locally, as `name:[host:]port`. Use NAME.query for a prepared query. May be repeated.")
	fs.StringVar(&o.listen, "listen", "", "With -service: accept mesh connections on this `address`. Requires -service-addr.")
	fs.StringVar(&o.serviceAddr, "service-addr", "", "The `address` of the local service behind -listen.")
	fs.BoolVar(&o.config.Register, "register", false, "Register the -listen address with the local agent while the proxy runs.")
	fs.StringVar(&o.registerID, "register-id", "", "Service ID `suffix` for -register, to tell several proxies apart.")
	fs.DurationVar(&o.config.DrainTimeout, "drain-timeout", 5*time.Second, "Maximum `duration` to wait for open connections when stopping.")
	fs.StringVar(&o.logging.Level, "log-level", "info", "Log `level`: trace, debug, info, warn or error.")
	fs.BoolVar(&o.logging.JSON, "log-json", false, "Write logs as JSON.")
	fs.StringVar(&o.config.Observe.AccessLog, "access-log", "", "Log HTTP requests as JSON to this `file`, or - for standard output. Overrides AccessLogs.")
	fs.StringVar(&o.config.Observe.MetricsAddr, "metrics-addr", "",
		"Serve Prometheus metrics at /metrics on this `address`, without authentication. Overrides envoy_prometheus_bind_addr.")
	fs.StringVar(&o.pprofAddr, "pprof-addr", "", "Serve Go profiles on this `address`, without authentication.")
	return func(ctx context.Context, args []string) error {
		if err := cli.NoArguments(args); err != nil {
			return err
		}
		if o.config.ProxyID == "" && o.sidecarFor == "" && o.service == "" {
			o.config.ProxyID, o.sidecarFor = c.Getenv("CONNECT_PROXY_ID"), c.Getenv("CONNECT_SIDECAR_FOR")
		}
		if err := o.validate(); err != nil {
			return err
		}
		return o.run(ctx, cn)
	}
}

func (o *builtinProxy) validate() error {
	switch registered := o.config.ProxyID != "" || o.sidecarFor != ""; {
	case registered && (o.service != "" || o.listen != "" || len(o.upstreams) > 0):
		return errors.New("-service, -listen and -upstream cannot be combined with -proxy-id or -sidecar-for")
	case !registered && o.service == "":
		return errors.New("-sidecar-for, -proxy-id or -service is required")
	case (o.listen == "") != (o.serviceAddr == ""):
		return errors.New("-listen and -service-addr must be given together")
	case o.config.Register && o.listen == "":
		return errors.New("-register requires -service and -listen")
	case !registered && o.listen == "" && len(o.upstreams) == 0:
		return errors.New("-service requires -listen or -upstream")
	}
	return nil
}

func (o *builtinProxy) run(ctx context.Context, cn *cli.Connection) error {
	o.config.Observe.Stdout, o.config.Observe.Stderr = cn.Console.Out, cn.Console.Err
	cn.Console.SurviveBrokenOutput() // after the access log has taken the streams, because it has its own queue
	o.logging.Output = cn.Console.Out
	o.logging.AsyncOutput = true // a full pipe must not block requests or intention changes
	logger, err := logging.New(o.logging)
	if err != nil {
		return err
	}
	defer logger.Close()
	o.config.Log = logger.Slog().With(logging.Module, "proxy")

	local, console := *cn, *cn.Console
	console.Err = logging.Standard(o.config.Log, slog.LevelWarn).Writer() // for notices about rate limits
	local.Console = &console
	local.Datacenter = "" // -datacenter applies only to -upstream
	if o.config.Client, err = local.Client(); err != nil {
		return err
	}
	o.config.TokenFile = cn.TokenFile()
	if o.service != "" {
		o.config.Static, err = o.staticService(cn.Datacenter)
	} else if o.config.ProxyID == "" {
		o.config.ProxyID, err = o.sidecarID(ctx, o.config.Client)
	}
	if err != nil {
		return err
	}
	if o.pprofAddr != "" {
		server, err := serveProfiles(o.pprofAddr)
		if err != nil {
			return fmt.Errorf("-pprof-addr: %w", err)
		}
		defer server.Close()
	}
	gctune.Enable(gctune.Proxy)
	return proxy.Run(ctx, o.config)
}

func (o *builtinProxy) sidecarID(ctx context.Context, cl *apiclient.Client) (string, error) {
	services, err := cl.AgentServices(ctx)
	if err != nil {
		return "", cli.Failf("Failed looking up sidecar proxy info for %s: %w", o.sidecarFor, err)
	}
	var ids []string
	for id, s := range services {
		if s.Kind == proxy.Kind && strings.EqualFold(s.Proxy.DestinationServiceID, o.sidecarFor) {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	switch len(ids) {
	case 0:
		return "", cli.Failf("No sidecar proxy registered for %s", o.sidecarFor)
	case 1:
		return ids[0], nil
	}
	return "", cli.Failf("More than one sidecar proxy registered for %s. Choose one with -proxy-id: %s", o.sidecarFor, strings.Join(ids, ", "))
}

// staticService builds the proxy's configuration from the flags.
func (o *builtinProxy) staticService(datacenter string) (_ *proxy.Service, err error) {
	s := &proxy.Service{ID: o.service + "-proxy", Proxy: proxy.Settings{DestinationServiceName: o.service}}
	if o.registerID != "" {
		s.ID += "-" + o.registerID
	}
	if o.listen != "" {
		if s.Address, s.Port, err = splitProxyAddress(o.listen); err != nil {
			return nil, fmt.Errorf("-listen: %w", err)
		}
		if s.Proxy.LocalServiceAddress, s.Proxy.LocalServicePort, err = splitProxyAddress(o.serviceAddr); err != nil {
			return nil, fmt.Errorf("-service-addr: %w", err)
		}
	}
	for _, text := range o.upstreams {
		u, err := parseUpstreamFlag(text)
		if err != nil {
			return nil, fmt.Errorf("-upstream %q: %w", text, err)
		}
		for _, other := range s.Proxy.Upstreams {
			if other.LocalBindAddress == u.LocalBindAddress && other.LocalBindPort == u.LocalBindPort {
				return nil, fmt.Errorf("-upstream %q: upstream %s uses the same address", text, other.DestinationName)
			}
		}
		u.Datacenter = datacenter
		s.Proxy.Upstreams = append(s.Proxy.Upstreams, u)
	}
	return s, nil
}

func parseUpstreamFlag(text string) (proxy.Upstream, error) {
	name, addr, _ := strings.Cut(text, ":")
	u := proxy.Upstream{DestinationName: strings.TrimSuffix(name, ".service")}
	if query, ok := strings.CutSuffix(name, ".query"); ok {
		u.DestinationType, u.DestinationName = proxy.PreparedQuery, query
	}
	if u.DestinationName == "" || addr == "" {
		return u, errors.New("expected name:port or name:host:port")
	}
	host, port, err := splitProxyAddress(addr)
	u.LocalBindAddress, u.LocalBindPort = cmp.Or(host, "127.0.0.1"), port
	return u, err
}

// splitProxyAddress parses host:port, :port or a bare port.
func splitProxyAddress(addr string) (string, int, error) {
	if !strings.Contains(addr, ":") {
		addr = ":" + addr
	}
	host, text, err := net.SplitHostPort(addr)
	if err != nil {
		return "", 0, err
	}
	port, err := strconv.ParseUint(text, 10, 16)
	if err != nil || port == 0 {
		return "", 0, fmt.Errorf("%q is not a port from 1 to 65535", text)
	}
	return host, int(port), nil
}

// serveProfiles serves /debug/pprof/ until the caller closes the server.
func serveProfiles(addr string) (*http.Server, error) {
	l, err := net.Listen("tcp", addr)
	if err != nil {
		return nil, err
	}
	mux := http.NewServeMux() // omits cmdline, which can hold the ACL token
	mux.HandleFunc("/debug/pprof/", pprof.Index)
	mux.HandleFunc("/debug/pprof/profile", pprof.Profile)
	mux.HandleFunc("/debug/pprof/trace", pprof.Trace)
	server := &http.Server{Handler: mux, ReadHeaderTimeout: 10 * time.Second}
	go server.Serve(l)
	return server, nil
}
