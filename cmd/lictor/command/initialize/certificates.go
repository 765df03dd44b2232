package initialize

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"flag"
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"lictor/cmd/lictor/certfile"
	"lictor/cmd/lictor/cli"
	"lictor/internal/foundation/textfile"
	"lictor/internal/foundation/tlsconfig"
)

// Directories of CAs. Only currentCA signs certificates, and agents trust all that exist.
const (
	currentCA  = "ca"
	nextCA     = "ca-next"
	previousCA = "ca-previous"
)

func daysFlag(fs *flag.FlagSet, days *int) {
	fs.IntVar(days, "days", 365, "Validity of new certificates in `days`.")
}

// createCA generates a CA in a new subdirectory. Browsers import the CA of a production cluster, so it must not be able to
// sign other sites' names.
func (cl *cluster) createCA(name string) (tlsconfig.Pair, error) {
	options := tlsconfig.CAOptions{Valid: 3650 * certfile.Day}
	if cl.Production {
		options.Names = []string{cl.Domain, "localhost"}
	}
	ca, err := tlsconfig.NewCA(options)
	if err != nil {
		return ca, cli.Failf("%w", err)
	}
	return ca, createDirectory(cl.path(name), func(staging string) error {
		w := &writer{cluster: cl}
		w.file(filepath.Join(staging, "ca.pem"), ca.Cert, certfile.PublicMode)
		w.file(filepath.Join(staging, "ca-key.pem"), ca.Key, certfile.SecretMode)
		return w.err
	})
}

// trustedCAs returns the certificates of the CAs in a primary datacenter's directory.
func (cl *cluster) trustedCAs() ([]byte, error) {
	var all []byte
	for _, name := range []string{currentCA, nextCA, previousCA} {
		if name != currentCA && !exists(cl.path(name)) {
			continue
		}
		text, err := textfile.Read(cl.path(name, "ca.pem"))
		if err != nil {
			return nil, cli.Failf("Error reading CA: %w", err)
		}
		all = append(all, text...)
	}
	return all, nil
}

// issuer returns a writer that can issue certificates.
func (cl *cluster) issuer(days int) (*writer, error) {
	if _, err := certfile.ValidDays(days); err != nil {
		return nil, err
	}
	p, err := cl.primary()
	if err != nil {
		return nil, err
	}
	w := &writer{cluster: cl, days: days}
	if w.ca, err = certfile.ReadPair(p.path(currentCA, "ca.pem"), p.path(currentCA, "ca-key.pem")); err != nil {
		return nil, err
	}
	if w.trusted, err = p.trustedCAs(); err != nil {
		return nil, err
	}
	return w, nil
}

// renew replaces all certificates and keys, and updates every copy of the trusted CAs.
func (cl *cluster) renew(days int) error {
	w, err := cl.issuer(days)
	if err != nil {
		return err
	}
	for _, a := range cl.agents {
		w.agentCertificate(cl.path(a.dir), a)
	}
	w.cliCertificate()
	if cl.Production {
		w.file(cl.path("prometheus", "ca.pem"), w.trusted, certfile.PublicMode)
	}
	return w.err
}

// NewRenew implements "lictor init renew".
func NewRenew(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	var d dirFlags
	var days int
	d.declareWithPrimary(fs)
	daysFlag(fs, &days)
	force := forceFlag(fs)
	return func(ctx context.Context, args []string) error {
		var held locks
		defer held.release()
		cl, err := held.load(ctx, c, d, args)
		if err != nil {
			return err
		}
		if err := cl.requireCurrent(ctx, c, *force); err != nil {
			return err
		}
		if err := cl.renew(days); err != nil {
			return err
		}
		c.Printf("==> Issued new certificates for %d agents and the CLI\n", len(cl.agents))
		c.Printf("==> Copy the files to the hosts. Agents load them within seconds\n")
		return nil
	}
}

// readCertificate returns the first certificate in a file.
func readCertificate(file string) (*x509.Certificate, error) {
	text, err := textfile.Read(file)
	if err != nil {
		return nil, err
	}
	all, err := tlsconfig.Parse(text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", file, err)
	}
	return all[0], nil
}

// awaitCertificates waits until each agent serves the certificate in its directory, and returns a table of the results.
func (cl *cluster) awaitCertificates(ctx context.Context, limit time.Duration) ([][]string, error) {
	if !cl.Production {
		return nil, cli.Failf("Cannot check the agents of %s: without -production, they listen only on loopback", cl.dir)
	}
	trusted, err := textfile.Read(cl.path("cli", "ca.pem"))
	if err != nil {
		return nil, cli.Failf("Error reading CA: %w", err)
	}
	dialer := &tls.Dialer{Config: &tls.Config{RootCAs: x509.NewCertPool(), MinVersion: tls.VersionTLS12}}
	dialer.Config.RootCAs.AppendCertsFromPEM(trusted)
	rows := make([][]string, len(cl.agents))
	failed := make([]string, len(cl.agents))
	var checks sync.WaitGroup
	for i, a := range cl.agents {
		checks.Go(func() {
			rows[i] = []string{a.Name, a.Address, "unknown", "in use"}
			want, err := readCertificate(cl.path(a.dir, "cert.pem"))
			if err == nil {
				rows[i][2] = want.NotAfter.UTC().Format(time.DateOnly)
				err = poll(ctx, limit, func() error { return serves(ctx, dialer, cl.endpoint(a), want) })
			}
			if err != nil {
				rows[i][3], failed[i] = cli.Printable(err.Error()), a.Name
			}
		})
	}
	checks.Wait()
	rows = append([][]string{{"Agent", "Address", "Expires", "Certificate"}}, rows...)
	if names := strings.Fields(strings.Join(failed, " ")); len(names) > 0 {
		return rows, cli.Failf("These agents do not serve the certificate in %s: %s. Copy their files to their hosts", cl.dir, strings.Join(names, ", "))
	}
	return rows, nil
}

func serves(ctx context.Context, dialer *tls.Dialer, address string, want *x509.Certificate) error {
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	conn, err := dialer.DialContext(ctx, "tcp", address)
	if err != nil {
		return err
	}
	defer conn.Close()
	served := conn.(*tls.Conn).ConnectionState().PeerCertificates[0]
	if served.NotBefore.After(want.NotBefore) {
		return errors.New("not in use: the agent serves a newer certificate, so this copy of the directory may be outdated")
	}
	if !served.Equal(want) {
		return errors.New("not in use: the agent serves another certificate")
	}
	return nil
}
