package agent

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"

	"lictor/agent/audit"
	"lictor/agent/config"
	"lictor/agent/datadir"
	"lictor/gossip"
	"lictor/internal/foundation/logging"
	"lictor/internal/foundation/sys/atomicfile"
	"lictor/internal/foundation/sys/socket"
)

// tryResources fails if a restarted agent could not open one of its paths or addresses. It creates directories and log files in the
// order of a start, because a later path may be inside an earlier one.
func (p process) tryResources(next *config.Config) error {
	for _, step := range []struct {
		name string
		try  func(*config.Config) error
	}{
		{"check the enrollment", checkEnrolled}, {"open the log", tryLog}, {"open data_dir", p.tryDataDir}, {"open pid_file", tryPIDFile},
		{"open the audit sinks", tryAuditSinks}, {"bind the addresses", p.tryAddresses},
	} {
		if err := p.files.Run(p.ctx, step.name, func() error { return step.try(next) }); err != nil {
			return err
		}
	}
	return nil
}

func tryLog(c *config.Config) error {
	err := closeOpened(logging.New(logging.Config{Syslog: c.Log.Syslog, SyslogFacility: c.Log.Facility}))
	if err != nil || c.Log.File == "" {
		return err
	}
	return logging.TryFile(c.Log.File)
}

func (p process) tryDataDir(c *config.Config) error {
	next, dir := dataDirectory{&env{lifecycle: lifecycle{Log: p.Log}, Cfg: c}}, c.DataDir()
	if err := next.checkAdopted(); err != nil {
		return err
	}
	if isSameFile(dir, p.Cfg.DataDir()) { // it may have become read-only
		if err := closeOpened(os.OpenFile(filepath.Join(dir, datadir.LockFile), os.O_RDWR, 0)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("data_dir: %w", err)
		}
		return nil
	}
	if consul, _ := datadir.IsConsulServer(dir); consul && c.Server.AwaitRestore { // LockDir reports the error
		dir = filepath.Join(dir, datadir.Subdir)
		_ = os.Mkdir(dir, 0o700) // as in the adoption
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return fmt.Errorf("data_dir: %w", err)
	}
	unlock, err := LockDir(dir)
	if err != nil {
		return err
	}
	return unlock()
}

// tryPIDFile leaves the file unchanged. A start can overwrite or replace it.
func tryPIDFile(c *config.Config) error {
	path := c.Node.PIDFile
	if path == "" || isPipe(path) || closeOpened(os.OpenFile(path, os.O_WRONLY, 0)) == nil {
		return nil
	}
	target, err := atomicfile.Target(path)
	if err == nil {
		err = withFileBeside(target, func(string) error { return nil })
	}
	if err != nil {
		return fmt.Errorf("pid_file: %w", err)
	}
	return nil
}

func tryAuditSinks(c *config.Config) (err error) {
	for _, s := range auditSinks(c) {
		if s.Type == audit.SyslogSink {
			err = closeOpened(logging.OpenSyslog(s.Facility))
		} else if !isPipe(s.File.Path) {
			err = closeOpened(logging.OpenFile(logging.FileConfig{Path: s.File.Path, Mode: cmp.Or(s.File.Mode, 0o600)}))
		}
		if err != nil {
			return fmt.Errorf("audit.sink %q: %w", s.Name, err)
		}
	}
	return nil
}

// tryAddresses binds each address. One that is in use passes if this agent holds it.
func (p process) tryAddresses(c *config.Config) error {
	held := requiredBindings(p.Cfg)
	for _, l := range slices.Concat(p.grpc.plain.listeners, p.grpc.secure.listeners) {
		held = append(held, binding{network: l.Addr().Network(), address: l.Addr().String()})
	}
	for _, b := range requiredBindings(c) {
		err := b.try(&c.Network.Sockets)
		if errors.Is(err, socket.ErrAddrInUse) && slices.ContainsFunc(held, b.overlaps) {
			err = nil
			if b.network == "unix" && c.Network.Sockets != p.Cfg.Network.Sockets {
				err = withFileBeside(b.address, func(path string) error { return setSocketOwner(path, &c.Network.Sockets) })
			}
		}
		if err != nil {
			return portError(b.key, err)
		}
	}
	return nil
}

// A binding is a listening socket and its configuration key.
type binding struct{ key, network, address string }

// requiredBindings lists the sockets without which an agent does not start. That excludes gRPC.
func requiredBindings(c *config.Config) (all []binding) {
	add := func(key, address string, networks ...string) {
		for _, network := range networks {
			all = append(all, binding{key, network, address})
		}
	}
	e := &c.Network.Endpoints
	if c.Server.Server && e.RPCBind.IsValid() {
		add("ports.server", e.RPCBind.String(), "tcp")
	}
	if e.SerfBindLAN.IsValid() {
		add("ports.serf_lan", e.SerfBindLAN.String(), "tcp", "udp")
	}
	if e.SerfBindWAN.IsValid() {
		networks := map[gossip.Transport][]string{gossip.OverUDP: {"tcp", "udp"}, gossip.OverTCP: {"tcp"}}
		add("ports.serf_wan", e.SerfBindWAN.String(), networks[c.WANTransport()]...)
	}
	for _, l := range e.DNS {
		add("ports.dns", l.Address, "tcp", "udp")
	}
	for _, l := range e.HTTP {
		add("ports.http", l.Address, l.Network)
	}
	for _, l := range e.HTTPS {
		add("ports.https", l.Address, l.Network)
	}
	return all
}

func (b binding) try(sockets *config.Sockets) error {
	if b.network == "udp" {
		return closeOpened(net.ListenPacket(b.network, b.address))
	}
	return closeOpened(listen(config.Listen{Network: b.network, Address: b.address}, sockets))
}

// overlaps reports whether the two sockets exclude each other.
func (b binding) overlaps(other binding) bool {
	if b.network != other.network {
		return false
	}
	if b.network == "unix" {
		return b.address == other.address || isSameFile(b.address, other.address)
	}
	x, _ := netip.ParseAddrPort(b.address)
	y, _ := netip.ParseAddrPort(other.address)
	return x.Port() == y.Port() && (x.Addr().Unmap() == y.Addr().Unmap() || x.Addr().IsUnspecified() || y.Addr().IsUnspecified())
}

// closeOpened returns the error of an open call, and closes its result.
func closeOpened(opened io.Closer, err error) error {
	if err == nil {
		_ = opened.Close() // nothing was written
	}
	return err
}

// withFileBeside calls use with a temporary file in the directory of path.
func withFileBeside(path string, use func(path string) error) error {
	f, err := os.CreateTemp(filepath.Dir(path), filepath.Base(path)+".*"+atomicfile.Temporary)
	if err != nil {
		return err
	}
	return errors.Join(f.Close(), use(f.Name()), os.Remove(f.Name()))
}

// isPipe reports whether path is a named pipe. Opening one can block, and closing it can end its reader.
func isPipe(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode()&fs.ModeNamedPipe != 0
}

func isSameFile(a, b string) bool {
	x, errX := os.Stat(a)
	y, errY := os.Stat(b)
	return errX == nil && errY == nil && os.SameFile(x, y)
}
