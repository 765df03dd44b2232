package container

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"lictor/agent/config"
	"lictor/internal/apiclient"
)

// healthTimeout is below the timeout of the image's HEALTHCHECK, so that a failure has a message.
const healthTimeout = 4 * time.Second

// A healthTarget is the listener that the health check probes.
type healthTarget struct {
	config.Listen
	HTTP bool
	TLS  bool // with neither, the check only connects
}

// targetFiles lists where the agent records its listener. /dev/shm is writable even with a read-only root file system.
func (im Image) targetFiles() []string {
	return []string{filepath.Join(im.Root, "tmp/lictor-health.json"), filepath.Join(im.Root, "dev/shm/lictor-health.json")}
}

// RecordListener saves the agent's address for CheckHealth, which runs in another process and lacks the agent's flags.
func (im Image) RecordListener(e *config.Endpoints) error {
	target := healthTarget{Listen: config.Listen{Network: "tcp", Address: e.SerfBindLAN.String()}}
	if len(e.HTTP) > 0 {
		target = healthTarget{Listen: e.HTTP[0], HTTP: true}
	} else if len(e.HTTPS) > 0 {
		target = healthTarget{Listen: e.HTTPS[0], TLS: true}
	}
	data, err := json.Marshal(target)
	if err != nil {
		return err
	}
	var errs []error
	for _, file := range im.targetFiles() {
		err := os.WriteFile(file, data, 0o644)
		if err == nil {
			return nil
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// target returns the recorded listener, or the CLI's address if the agent was started without the entry point.
func (im Image) target() healthTarget {
	for _, file := range im.targetFiles() {
		var target healthTarget
		if data, err := os.ReadFile(file); err == nil && json.Unmarshal(data, &target) == nil {
			return target
		}
	}
	addr := cmp.Or(im.Getenv("CONSUL_HTTP_ADDR"), "127.0.0.1:8500")
	if path, ok := strings.CutPrefix(addr, "unix://"); ok {
		return healthTarget{Listen: config.Listen{Network: "unix", Address: path}, HTTP: true}
	}
	addr, https := strings.CutPrefix(strings.TrimPrefix(addr, "http://"), "https://")
	addr = apiclient.BracketIPv6(strings.TrimSuffix(addr, "/"))
	return healthTarget{Listen: config.Listen{Network: "tcp", Address: addr}, HTTP: !https, TLS: https}
}

// CheckHealth returns nil if the agent responds. It needs no token and no leader: a restart does not restore a quorum.
func (im Image) CheckHealth(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, healthTimeout)
	defer cancel()
	target := im.target()
	conn, err := new(net.Dialer).DialContext(ctx, target.Network, target.Address)
	if err != nil {
		return err
	}
	defer conn.Close()
	if target.TLS {
		// No secret is sent, and the certificate need not name this address.
		conn = tls.Client(conn, &tls.Config{InsecureSkipVerify: true})
	} else if !target.HTTP {
		return nil
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://localhost/", nil)
	if err != nil {
		return err
	}
	transport := &http.Transport{DialContext: func(context.Context, string, string) (net.Conn, error) { return conn, nil }}
	resp, err := transport.RoundTrip(req)
	if target.TLS && err != nil && ctx.Err() == nil {
		// An agent that requires a client certificate responds by ending the connection, with an alert or a reset.
		return nil
	}
	if err != nil {
		return fmt.Errorf("no HTTP response from %s: %w", target.Listen, err)
	}
	return resp.Body.Close()
}
