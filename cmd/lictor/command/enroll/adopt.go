package enroll

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"lictor/agent/config"
	"lictor/agent/enroll"
	"lictor/cmd/lictor/cli"
	"lictor/internal/apiclient"
	"lictor/internal/enrollment"
	"lictor/internal/foundation/textfile"
)

// NewAdopt implements "lictor cluster adopt".
func NewAdopt(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	var request enrollment.AdoptRequest
	dir := fs.String("dir", "lictor-cluster", "The cluster `directory` of lictor init.")
	confirmed := fs.Bool("yes", false, "Confirm the adoption. Without it, the command only prints the consequences.")
	fs.StringVar(&request.CertificateLifetime, "cert-lifetime", "", lifetimeHelp)
	return withClient(c.ClientFlags(fs), func(ctx context.Context, api *apiclient.Client) error {
		c.Warnf("Warning: adoption ends rollback to 0.5.0, and puts the CA's private key on every server and in every backup.\n")
		if !*confirmed {
			return cli.Failf("Nothing was changed. To continue, add -yes")
		}
		if exists(filepath.Join(*dir, "ca-next")) || exists(filepath.Join(*dir, "ca-previous")) {
			return cli.Failf("A CA rotation is in progress in %s: first complete it with lictor init rotate-ca", *dir)
		}
		cert, certErr := textfile.Read(filepath.Join(*dir, "ca", "ca.pem"))
		key, keyErr := textfile.Read(filepath.Join(*dir, "ca", "ca-key.pem"))
		if err := errors.Join(certErr, keyErr); err != nil {
			return cli.Failf("Error reading the CA: %w", err)
		}
		request.CACert, request.CAKey = string(cert), string(key)
		if err := api.Put(ctx, clusterPath+"/adopt", nil, request); err != nil {
			return cli.Failf("Error adopting the cluster: %w", err)
		}
		c.Printf("==> The servers have the CA. Run lictor cluster join -adopt on one host at a time, servers first\n")
		return nil
	})
}

// adopt enrolls an agent from lictor init. It changes no configuration file until the servers have accepted the agent.
func (h *host) adopt(ctx context.Context) error {
	roots, err := h.convert(ctx)
	if err != nil {
		return hostError("adopting this host", err)
	}
	if h.config.TLS.HTTPS.VerifyIncoming {
		h.console.Warnf("Warning: HTTPS requires client certificates, which enrollment does not issue. " +
			"Set tls.https.verify_incoming = false before they expire or you rotate the CA.\n")
	}
	api, err := localClient(h.config, roots)
	if h.noStart || errors.Is(err, errCustomHTTPS) {
		h.console.Printf("==> %s is configured as %s. Apply that with lictor restart\n", h.config.Node.Name, h.role())
		return nil
	}
	if err == nil {
		ctx, cancel := context.WithTimeout(ctx, h.wait)
		defer cancel()
		err = api.Call(ctx, apiclient.Request{Method: http.MethodPut, Path: "/v1/agent/restart", Token: h.config.ACL.Tokens.AgentRecovery}, nil)
	}
	if _, stopped := errors.AsType[*apiclient.Unreachable](err); stopped {
		return h.start(ctx)
	} else if err != nil {
		return cli.Failf("The host is enrolled, but its agent did not restart: %w\nRestart it with lictor restart.", err)
	}
	return h.awaitReady(ctx)
}

// convert exchanges the credentials of lictor init for those of enrollment, and returns the cluster's roots.
func (h *host) convert(ctx context.Context) (roots []string, err error) {
	if _, err := os.Stat(filepath.Join(h.configDir, initConfigFile)); err != nil {
		return nil, fmt.Errorf("read the configuration from lictor init: %w", err)
	}
	files := config.Sources{Paths: []string{h.configDir}}.Files()
	files = slices.DeleteFunc(files, func(file string) bool { return filepath.Base(file) == settingsFile })
	old, oldErr := config.Load(config.Options{Paths: files}) // fails once an earlier run has retired the certificate
	if oldErr == nil && len(h.requested.Enrollment.Servers) == 0 {
		h.requested.Enrollment.Servers = withoutPorts(old.Config.Join.RetryJoin)
	}
	if err := previewRetirement(files, h.load); err != nil {
		return nil, err
	}
	err = h.update(func(state *enroll.Host) (err error) {
		if !state.Enrolled() {
			if oldErr != nil {
				return oldErr
			}
			err = h.callServers(ctx, func(ctx context.Context) error { return state.Adopt(ctx, old.Config) })
		}
		roots = state.Roots()
		return err
	})
	if err != nil {
		return nil, err
	}
	return roots, retireFiles(h.console, files)
}

// withoutPorts removes the gossip ports from join addresses.
func withoutPorts(addresses []string) (hosts []string) {
	for _, address := range addresses {
		if host, _, err := net.SplitHostPort(address); err == nil && !strings.Contains(address, "provider=") {
			address = host
		}
		hosts = append(hosts, address)
	}
	return hosts
}
