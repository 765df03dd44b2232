package agent

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"net/http"
	"os"
	"os/user"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"time"

	"lictor/agent/config"
	"lictor/httpapi"
	"lictor/httpapi/listener"
	"lictor/internal/foundation/logging"
	"lictor/internal/foundation/sys/socket"
	"lictor/internal/foundation/tlsconfig"
)

// startHTTP listens for HTTP.
func (a *Agent) startHTTP() error {
	h := &a.Cfg.HTTP.Config
	a.http = httpapi.New(a.httpConfig())
	server := &http.Server{
		Handler: http.HandlerFunc(a.http.ServeConn), MaxHeaderBytes: h.MaxHeaderBytes, ReadHeaderTimeout: cmp.Or(h.ReadHeaderTimeout, listener.HeaderTimeout),
		ReadTimeout: h.ReadTimeout, WriteTimeout: h.WriteTimeout, IdleTimeout: h.IdleTimeout,
		ErrorLog: logging.Standard(a.Log.With(logging.Module, "agent.http"), slog.LevelDebug),
	}
	a.conns = listener.NewConnLimiter(a.Cfg.Limits.HTTPMaxConns, a.Log.With(logging.Module, "agent.http"), a.Problems)
	server.ConnState, server.ConnContext = a.conns.ConnState, a.conns.ConnContext
	server.TLSConfig = a.transport.certs.Incoming(tlsconfig.HTTPS) // enables HTTP/2
	if len(a.Cfg.Network.Endpoints.HTTPS) > 0 && !a.transport.certs.HasCertificate(tlsconfig.HTTPS) && !a.Cfg.AutoCert() {
		a.Log.Warn("ports.https is enabled without a certificate: set cert_file and key_file in tls.https or tls.defaults")
	}
	served, err := a.listenHTTP(server.TLSConfig)
	if err != nil {
		return err
	}
	for _, l := range served {
		a.tasks.Go(func() {
			if err := server.Serve(l); !errors.Is(err, http.ErrServerClosed) {
				a.fail(fmt.Errorf("HTTP at %s: %w", l.Addr(), err))
			}
		})
	}
	closeHTTP := sync.OnceValue(func() error {
		if a.restart.isAccepted() {
			return drainHTTP(server, restartDrainTimeout)
		}
		return drainHTTP(server, time.Second)
	})
	a.restart.closeHTTP = func() { _ = closeHTTP() } // the cleanup reports the error
	a.onStop(func() error {
		a.views.Stop() // ends blocking queries, so that their connections become idle
		return closeHTTP()
	})
	return nil
}

// drainHTTP closes the listeners, and all connections once they are idle or the timeout has passed.
func drainHTTP(server *http.Server, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	if server.Shutdown(ctx) != nil {
		return server.Close()
	}
	return nil
}

// listenHTTP opens the HTTP and HTTPS listeners with their connection limits.
func (a *Agent) listenHTTP(secure *tls.Config) ([]net.Listener, error) {
	var served []net.Listener
	for i, all := range [][]config.Listen{a.Cfg.Network.Endpoints.HTTP, a.Cfg.Network.Endpoints.HTTPS} {
		for _, l := range all {
			ln, err := listen(l, &a.Cfg.Network.Sockets)
			if err != nil {
				return nil, portError([]string{"ports.http", "ports.https"}[i], err)
			}
			a.onStop(func() error { ln.Close(); return nil }) // in case startup fails before it is served
			a.listeners = append(a.listeners, ln)
			outer := a.conns.Wrap(ln)
			if i == 1 {
				a.secure = append(a.secure, ln)
				outer = listener.TLS(ln, a.conns, secure, a.Cfg.Limits.HTTPSHandshake, a.Log.With(logging.Module, "agent.http"))
				a.onStop(outer.Close)
			}
			served = append(served, outer)
		}
	}
	return served, nil
}

// portError adds the configuration key and advice to a listen error.
func portError(key string, err error) error {
	switch {
	case errors.Is(err, socket.ErrAddrInUse):
		return fmt.Errorf("%s: %w: another process is using the port; stop it or choose another port", key, err)
	case errors.Is(err, socket.ErrAddrNotAvailable):
		return fmt.Errorf("%s: %w: the address is not assigned to this host", key, err)
	}
	return fmt.Errorf("%s: %w", key, err)
}

// listen opens a TCP listener, or a Unix socket with the configured owner and mode.
func listen(l config.Listen, sockets *config.Sockets) (net.Listener, error) {
	if l.Network != "unix" {
		listener, err := net.Listen(l.Network, l.Address)
		if err != nil {
			return nil, err
		}
		return socket.ReserveDescriptors(listener, socket.Client), nil
	}
	if info, err := os.Stat(l.Address); err == nil && info.Mode()&fs.ModeSocket == 0 {
		return nil, fmt.Errorf("%s exists and is not a socket: remove it or choose another path", l.Address)
	} else if err == nil && !socketInUse(l.Address) {
		os.Remove(l.Address) // left behind by an agent that was killed
	}
	listener, err := net.Listen("unix", l.Address)
	if err != nil {
		return nil, err
	}
	if err := setSocketOwner(l.Address, sockets); err != nil {
		listener.Close()
		return nil, err
	}
	return socket.ReserveDescriptors(newUnixListener(listener.(*net.UnixListener), l.Address), socket.Client), nil
}

// A unixListener closes although its file is on a hung mount.
type unixListener struct {
	*net.UnixListener
	unlink func()
}

func newUnixListener(l *net.UnixListener, path string) net.Listener {
	l.SetUnlinkOnClose(false)
	return unixListener{l, sync.OnceFunc(func() {
		if !strings.HasPrefix(path, "@") { // an abstract socket has no file
			_ = closeInTime(path, func() error { return os.Remove(path) }) // the next start removes a file that stays
		}
	})}
}

// Close implements net.Listener.
func (l unixListener) Close() error {
	l.unlink()
	return l.UnixListener.Close()
}

// socketInUse reports whether a process is listening on a Unix socket.
func socketInUse(path string) bool {
	conn, err := net.DialTimeout("unix", path, time.Second)
	if err != nil {
		return false
	}
	conn.Close()
	return true
}

func setSocketOwner(path string, s *config.Sockets) error {
	if runtime.GOOS == "windows" && s.Mode+s.User+s.Group != "" {
		return errors.New("unix_sockets is not supported on Windows; restrict the socket's directory instead")
	}
	if s.Mode != "" {
		mode, err := strconv.ParseUint(s.Mode, 8, 32)
		if err != nil {
			return fmt.Errorf("unix_sockets.mode: %w", err)
		}
		if err := os.Chmod(path, fs.FileMode(mode)); err != nil {
			return err
		}
	}
	if s.User == "" && s.Group == "" {
		return nil
	}
	uid, err := idOf(s.User, func(name string) (string, error) {
		u, err := user.Lookup(name)
		if err != nil {
			return "", err
		}
		return u.Uid, nil
	})
	if err != nil {
		return fmt.Errorf("unix_sockets.user: %w", err)
	}
	gid, err := idOf(s.Group, func(name string) (string, error) {
		g, err := user.LookupGroup(name)
		if err != nil {
			return "", err
		}
		return g.Gid, nil
	})
	if err != nil {
		return fmt.Errorf("unix_sockets.group: %w", err)
	}
	return os.Chown(path, uid, gid)
}

// idOf resolves a user or group name or numeric ID. It returns -1 for "".
func idOf(name string, lookup func(string) (string, error)) (int, error) {
	if name == "" {
		return -1, nil
	}
	if id, err := strconv.Atoi(name); err == nil {
		return id, nil
	}
	text, err := lookup(name)
	if err != nil {
		return 0, err
	}
	return strconv.Atoi(text)
}
