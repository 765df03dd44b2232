package cluster

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"path/filepath"

	"lictor/cmd/lictor/cli"
	"lictor/internal/apiclient"
	"lictor/internal/enrollment"
	"lictor/internal/foundation/textfile"
)

// NewAdopt implements "lictor cluster adopt".
func NewAdopt(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	var request enrollment.AdoptRequest
	dir := fs.String("dir", "lictor-cluster", "The cluster `directory` of lictor init.")
	certFile := fs.String("ca", "", "The certificate `file` of the agents' CA, for a cluster without that directory. Use a CA that signs nothing else.")
	keyFile := fs.String("key", "", "The private key `file` of that CA.")
	confirmed := fs.Bool("yes", false, "Confirm the adoption. Without it, the command only prints the consequences.")
	fs.StringVar(&request.CertificateLifetime, "cert-lifetime", "", lifetimeHelp)
	return withClient(c.ClientFlags(fs), func(ctx context.Context, api *apiclient.Client) error {
		c.Warnf("Warning: adoption ends the way back to Consul, and puts the CA's private key on every server and in every backup.\n")
		c.Warnf("Warning: enrollment issues no certificates to programs. An agent with verify_incoming for HTTPS or gRPC " +
			"needs their CA in tls.https.ca_file or tls.grpc.ca_file before you rotate the agents' CA.\n")
		if !*confirmed {
			return cli.Failf("Nothing was changed. To continue, add -yes")
		}
		if (*certFile == "") != (*keyFile == "") {
			return cli.Usagef("Specify both -ca and -key")
		}
		if *certFile == "" && (exists(filepath.Join(*dir, "ca-next")) || exists(filepath.Join(*dir, "ca-previous"))) {
			return cli.Failf("A CA rotation is in progress in %s: first complete it with lictor init rotate-ca", *dir)
		}
		cert, certErr := textfile.Read(cmp.Or(*certFile, filepath.Join(*dir, "ca", "ca.pem")))
		key, keyErr := textfile.Read(cmp.Or(*keyFile, filepath.Join(*dir, "ca", "ca-key.pem")))
		if err := errors.Join(certErr, keyErr); err != nil {
			return cli.Failf("Error reading the CA: %w\nName its files with -ca and -key, or the directory of lictor init with -dir.", err)
		}
		request.CACert, request.CAKey = string(cert), string(key)
		if err := api.Put(ctx, clusterPath+"/adopt", nil, request); err != nil {
			return cli.Failf("Error adopting the cluster: %w", err)
		}
		c.Printf("==> The servers have the CA. Run lictor cluster join -adopt on one host at a time, servers first\n")
		return nil
	})
}

// adopt enrolls an existing agent. It changes no configuration file until the servers have accepted the agent.
func (h *host) adopt(ctx context.Context, joinToken string) error {
	roots, err := h.convert(ctx, joinToken)
	if err != nil {
		return hostError("adopting this host", err)
	}
	listeners := &h.config.Network.Endpoints
	if err := checkClientCAs(h.config.TLS, len(listeners.HTTPS) > 0, len(listeners.GRPCTLS) > 0); err != nil {
		h.console.Warnf("Warning: %v\n", err)
	}
	api, err := h.localClient(roots)
	// With a join token, the running agent's certificate may be from the mesh CA, which roots lacks.
	if h.noStart || joinToken != "" || h.config.ACL.Tokens.AgentRecovery == "" || errors.Is(err, errCustomHTTPS) {
		h.console.Printf("==> %s is configured as %s. Apply that with lictor restart\n", h.config.Node.Name, h.role())
		return nil
	}
	if err == nil {
		err = h.console.RequestRestart(ctx, api, cli.RestartRequest{Token: h.config.ACL.Tokens.AgentRecovery, Timeout: h.wait})
	}
	if _, stopped := errors.AsType[*apiclient.Unreachable](err); stopped {
		return h.start(ctx)
	} else if err != nil {
		return cli.Failf("The host is enrolled, but its agent did not restart: %w\nRestart it with lictor restart.", err)
	}
	return h.awaitReady(ctx)
}
