// Package tls implements the tls commands.
package tls

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"net"
	"net/url"
	"os"
	"strings"
	"time"

	"lictor/cmd/lictor/certfile"
	"lictor/cmd/lictor/cli"
	"lictor/internal/foundation/tlsconfig"
)

// writeNew writes a file that must not exist yet.
func writeNew(name string, content []byte, mode fs.FileMode) error {
	f, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, mode)
	if errors.Is(err, fs.ErrExist) {
		return cli.Failf("%s already exists.", name)
	}
	if err != nil {
		return cli.Failf("%w", err)
	}
	_, err = f.Write(content)
	if err = errors.Join(err, f.Sync(), f.Close()); err != nil {
		return cli.Failf("%w", err)
	}
	return nil
}

// writePair writes a certificate and its key, and prints their names.
func writePair(c *cli.Console, cert, key string, pair tlsconfig.Pair) error {
	if err := certfile.RequireAbsent(cert, key); err != nil {
		return err
	}
	if err := writeNew(cert, pair.Cert, certfile.PublicMode); err != nil {
		return err
	}
	c.Printf("==> Saved %s\n", cert)
	if err := writeNew(key, pair.Key, certfile.SecretMode); err != nil {
		return err
	}
	c.Printf("==> Saved %s\n", key)
	c.WarnIfExposed(key)
	return nil
}

// NewCACreate implements "lictor tls ca create".
func NewCACreate(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	var o struct {
		domain, name, cluster string
		days                  int
		constrain             bool
		names                 cli.List
	}
	fs.StringVar(&o.domain, "domain", "consul", "Cluster `domain`. Also the prefix of the file names.")
	fs.StringVar(&o.name, "common-name", "", "Common `name` of the CA. Default: generated.")
	fs.StringVar(&o.cluster, "cluster-id", "", "Cluster `ID` for the SPIFFE URI in the certificate.")
	fs.IntVar(&o.days, "days", 1825, "Validity of the CA in `days`.")
	fs.BoolVar(&o.constrain, "name-constraint", false, "Restrict the CA to names in the domain and localhost.")
	fs.Var(&o.names, "additional-name-constraint", "Additional `domain` that the CA may sign for. Implies -name-constraint. May be repeated.")
	return func(_ context.Context, args []string) error {
		if err := c.IgnoreNonFlags(args); err != nil {
			return err
		}
		valid, err := certfile.ValidDays(o.days)
		if err != nil {
			return err
		}
		if len(o.names) > 0 && !o.constrain {
			// Consul ignores the names here and creates a CA that can sign for any name.
			o.constrain = true
			c.Warnf("Warning: -additional-name-constraint implies -name-constraint: the CA can sign only for %s, %s and localhost\n",
				strings.Join(o.names, ", "), o.domain)
		}
		if err := certfile.CheckNamePart("-domain", o.domain); err != nil {
			return err
		}
		options := tlsconfig.CAOptions{CommonName: o.name, Valid: valid}
		if o.constrain {
			options.Names = append(o.names, o.domain, "localhost")
		}
		if o.cluster != "" {
			options.URI = &url.URL{Scheme: "spiffe", Host: strings.ToLower(o.cluster) + "." + o.domain}
		}
		ca, err := tlsconfig.NewCA(options)
		if err != nil {
			return cli.Failf("%w", err)
		}
		return writePair(c, o.domain+"-agent-ca.pem", o.domain+"-agent-ca-key.pem", ca)
	}
}

type certOptions struct {
	server, client, cli bool
	ca, key             string
	datacenter, domain  string
	node                string
	names, addresses    cli.List
	days                int
	kind                string // server, client or cli
	caFile, keyFile     string // with #DOMAIN# expanded
}

// NewCertCreate implements "lictor tls cert create".
func NewCertCreate(fs *flag.FlagSet, c *cli.Console) cli.RunFunc {
	var o certOptions
	fs.BoolVar(&o.server, "server", false, "Create a server certificate. Anyone with its key can act as a server.")
	fs.BoolVar(&o.client, "client", false, "Create a client agent certificate.")
	fs.BoolVar(&o.cli, "cli", false, "Create a CLI certificate.")
	fs.StringVar(&o.ca, "ca", "#DOMAIN#-agent-ca.pem", "CA certificate `file`.")
	fs.StringVar(&o.key, "key", "#DOMAIN#-agent-ca-key.pem", "CA private key `file`.")
	fs.StringVar(&o.datacenter, "dc", "dc1", "The `datacenter` of the agent.")
	fs.StringVar(&o.domain, "domain", "consul", "The cluster's `domain`.")
	fs.StringVar(&o.node, "node", "", "With -server: add a DNS name for the server with this node `name`.")
	fs.Var(&o.names, "additional-dnsname", "Additional DNS `name`. May be repeated. localhost is always included.")
	fs.Var(&o.addresses, "additional-ipaddress", "Additional IP `address`. May be repeated. 127.0.0.1 is always included.")
	fs.IntVar(&o.days, "days", 365, "Validity of the certificate in `days`.")
	return func(_ context.Context, args []string) error {
		if err := c.IgnoreNonFlags(args); err != nil {
			return err
		}
		return o.create(c)
	}
}

func (o *certOptions) check() error {
	chosen := 0
	for kind, on := range map[string]bool{"server": o.server, "client": o.client, "cli": o.cli} {
		if on {
			chosen++
			o.kind = kind
		}
	}
	switch {
	case o.ca == "":
		return cli.Failf("Please provide the ca")
	case o.key == "":
		return cli.Failf("Please provide the key")
	case chosen != 1:
		return cli.Failf("Please provide either -server, -client, or -cli")
	case o.node != "" && !o.server:
		return cli.Failf("-node requires -server")
	}
	if err := certfile.CheckNamePart("-domain", o.domain); err != nil {
		return err
	}
	o.caFile = strings.Replace(o.ca, "#DOMAIN#", o.domain, 1)
	o.keyFile = strings.Replace(o.key, "#DOMAIN#", o.domain, 1)
	return certfile.CheckNamePart("-dc", o.datacenter)
}

func (o *certOptions) create(c *cli.Console) error {
	if err := o.check(); err != nil {
		return err
	}
	leaf, err := o.leaf()
	if err != nil {
		return err
	}
	cert, key := o.freeName()
	ca, err := certfile.ReadPair(o.caFile, o.keyFile)
	if err != nil {
		return err
	}
	if o.server {
		c.Printf("==> WARNING: Server Certificates grants authority to become a\n    server and access all state in the cluster including root keys\n" +
			"    and all ACL tokens. Do not distribute them to production hosts\n    that are not server nodes. Store them as securely as CA keys.\n")
	}
	c.Printf("==> Using %s and %s\n", o.caFile, o.keyFile)
	pair, err := tlsconfig.Issue(ca, leaf)
	if err != nil {
		return cli.Failf("%w", err)
	}
	if issuers, err := tlsconfig.Parse(ca.Cert); err == nil && time.Until(issuers[0].NotAfter) < leaf.Valid {
		c.Warnf("Warning: the CA in %s expires at %s, before the new certificate. Replace the CA by then, or connections will fail.\n",
			o.caFile, issuers[0].NotAfter.UTC().Format(time.RFC3339))
	}
	return writePair(c, cert, key, pair)
}

func (o *certOptions) leaf() (tlsconfig.LeafOptions, error) {
	valid, err := certfile.ValidDays(o.days)
	if err != nil {
		return tlsconfig.LeafOptions{}, err
	}
	l := tlsconfig.AgentLeaf(o.kind, o.datacenter, o.domain)
	l.Valid = valid
	if o.node != "" {
		l.Names = append(l.Names, o.node+"."+l.CommonName)
	}
	for _, name := range o.names {
		if name != "" {
			l.Names = append(l.Names, name)
		}
	}
	for _, text := range o.addresses {
		ip := net.ParseIP(text)
		if ip == nil {
			return l, cli.Failf("-additional-ipaddress is %q, which is not an IP address", text)
		}
		l.Addresses = append(l.Addresses, ip)
	}
	return l, nil
}

// freeName returns the first unused pair of file names.
func (o *certOptions) freeName() (cert, key string) {
	for n := 0; ; n++ {
		prefix := fmt.Sprintf("%s-%s-%s-%d", o.datacenter, o.kind, o.domain, n)
		cert, key = prefix+".pem", prefix+"-key.pem"
		if certfile.RequireAbsent(cert, key) == nil {
			return cert, key
		}
	}
}
