package cluster

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"lictor/agent"
	"lictor/agent/config"
	"lictor/cmd/lictor/cli"
	"lictor/internal/apiclient"
	"lictor/internal/foundation/retry"
	"lictor/internal/foundation/sys/atomicfile"
	"lictor/internal/foundation/sys/httptransport"
)

const (
	dropInFile   = "/etc/systemd/system/lictor.service.d/data-dir.conf"
	pollInterval = 250 * time.Millisecond
)

// start starts or reloads the service and waits for the agent. Without a service, it prints the agent's command line.
func (h *host) start(ctx context.Context) error {
	if h.noStart || !h.hasService() {
		h.console.Printf("==> %s is configured as %s. Start it with: lictor agent -config-dir=%s\n", h.config.Node.Name, h.role(), cli.ShellWord(h.configDir))
		return nil
	}
	err := allowDataDir(ctx, h.config.DataDir())
	if err == nil && systemctl(ctx, "is-active", "--quiet", serviceName) == nil {
		err = systemctl(ctx, "reload", serviceName)
	}
	if err == nil {
		err = systemctl(ctx, "enable", "--now", "--no-block", serviceName)
	}
	if err != nil {
		return cli.Failf("Error starting the service: %w\nThe host is enrolled, and the command is safe to repeat.", err)
	}
	return h.awaitReady(ctx)
}

// hasService reports whether systemd is running, and has a unit for this configuration directory.
func (h *host) hasService() bool {
	hasUnit := func(prefix string) bool { return exists(prefix + "/systemd/system/" + serviceName + ".service") }
	return filepath.Clean(h.configDir) == defaultConfigDir && exists("/run/systemd/system") &&
		slices.ContainsFunc([]string{"/etc", "/usr/local/lib", "/usr/lib", "/lib"}, hasUnit)
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

// allowDataDir lets the service write to a data directory outside its sandbox.
func allowDataDir(ctx context.Context, dir string) error {
	if strings.HasPrefix(dir+"/", defaultDataDir+"/") {
		return nil
	}
	if err := os.MkdirAll(filepath.Dir(dropInFile), 0o755); err != nil {
		return err
	}
	text := fmt.Appendf(nil, "# Written by lictor cluster create or join.\n[Unit]\nRequiresMountsFor=%s\n[Service]\nReadWritePaths=%s\n",
		unitWord(dir), unitWord("-"+dir))
	if err := atomicfile.Replace(dropInFile, text, 0o644); err != nil {
		return err
	}
	return systemctl(ctx, "daemon-reload")
}

// unitWord escapes an item of a list in a unit file.
func unitWord(word string) string {
	if strings.ContainsAny(word, " \t\n\"'\\") {
		word = fmt.Sprintf("%q", word)
	}
	return strings.ReplaceAll(word, "%", "%%")
}

func systemctl(ctx context.Context, args ...string) error {
	if output, err := exec.CommandContext(ctx, "systemctl", args...).CombinedOutput(); err != nil {
		return fmt.Errorf("systemctl %s: %w: %s", strings.Join(args, " "), err, bytes.TrimSpace(output))
	}
	return nil
}

// awaitReady waits until the agent reaches a leader, and has created or rebuilt its cluster.
func (h *host) awaitReady(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, h.wait)
	defer cancel()
	var cause error
	for {
		switch err := h.checkReady(ctx); {
		case err == nil:
			h.console.Printf("==> %s is running as %s\n", h.config.Node.Name, h.role())
			return nil
		case errors.Is(err, errCustomHTTPS):
			h.console.Printf("==> Started %s as %s, without waiting for it: %v\n", h.config.Node.Name, h.role(), err)
			return nil
		case cause == nil || ctx.Err() == nil:
			cause = err
		}
		if !retry.Wait(ctx, nil, pollInterval) {
			return cli.Failf("The host is enrolled, but its agent is not ready yet: %w\nCheck its log with journalctl -u lictor.", cause)
		}
	}
}

func (h *host) checkReady(ctx context.Context) error {
	state, err := agent.OpenEnrollment(h.config, nil)
	if err != nil {
		return err
	}
	api, err := h.localClient(state.Roots())
	if err != nil {
		return err
	}
	if err := api.Get(ctx, "/v1/agent/ready", nil, nil); err != nil || state.Founding() == nil {
		return err
	}
	return errors.New("it is still creating the cluster")
}

var errCustomHTTPS = errors.New("its HTTPS port is off, has its own certificate or requires a client certificate")

// localClient returns a client for this host's agent. It ignores the environment, which may point at another cluster.
func (h *host) localClient(roots []string) (*apiclient.Client, error) {
	c := h.config
	listeners := c.Network.Endpoints.HTTPS
	i := slices.IndexFunc(listeners, func(l config.Listen) bool { return l.Network == "tcp" })
	if i < 0 || c.TLS.HTTPS.CertFile != "" || c.TLS.HTTPS.VerifyIncoming {
		return nil, errCustomHTTPS
	}
	verify := &tls.Config{MinVersion: tls.VersionTLS12, ServerName: "localhost", RootCAs: x509.NewCertPool()}
	verify.RootCAs.AppendCertsFromPEM([]byte(strings.Join(roots, "\n")))
	transport := httptransport.New(httptransport.Config{Timeout: h.wait, TLS: verify})
	return apiclient.New(apiclient.Config{Address: listeners[i].Address, Secure: true, Transport: transport})
}
