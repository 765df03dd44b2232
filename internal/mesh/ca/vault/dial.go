package vault

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"

	"lictor/internal/foundation/abandon"
)

// connectContext limits a connection attempt, which net/http continues after its request was canceled.
func (c *Client) connectContext(ctx context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	stop := context.AfterFunc(c.closed, cancel)
	return ctx, func() {
		stop()
		cancel()
	}
}

func (c *Client) dial(ctx context.Context, network, address string) (net.Conn, error) {
	ctx, cancel := c.connectContext(ctx)
	defer cancel()
	if socket := c.config.socket(); socket != "" {
		if !c.options.Trusted() {
			return nil, errors.New("a Unix socket must be the address in this server's connect.ca_config")
		}
		network, address = "unix", socket
	}
	return c.options.Dial(ctx, network, address)
}

// dialTLS reads the TLS files for each connection, so that renewed certificates are used without a restart.
func (c *Client) dialTLS(ctx context.Context, env environment, network, address string) (net.Conn, error) {
	ctx, cancel := c.connectContext(ctx)
	defer cancel()
	config, err := c.tlsConfig(ctx, env)
	if err != nil {
		return nil, err
	}
	if config.ServerName == "" {
		config.ServerName, _, _ = net.SplitHostPort(address)
	}
	plain, err := c.options.Dial(ctx, network, address)
	if err != nil {
		return nil, err
	}
	conn := tls.Client(plain, config)
	if err := conn.HandshakeContext(ctx); err != nil {
		plain.Close()
		return nil, err
	}
	return conn, nil
}

// tlsConfig takes from env only the settings that the configuration lacks.
func (c *Client) tlsConfig(ctx context.Context, env environment) (*tls.Config, error) {
	if c.config.CAFile != "" || c.config.CAPath != "" {
		env.caFile, env.caPath, env.caPEM = c.config.CAFile, c.config.CAPath, ""
	}
	if c.config.CertFile != "" || !c.options.Trusted() {
		env.certFile, env.keyFile = c.config.CertFile, c.config.KeyFile
	}
	name := strings.Join(strings.Fields("read TLS files "+cmp.Or(env.caFile, env.caPath)+" "+env.certFile+" "+env.keyFile), " ")
	return abandon.Do(ctx, c.options.Files, name, func() (*tls.Config, error) { return c.readTLSConfig(env) })
}

func (c *Client) readTLSConfig(env environment) (*tls.Config, error) {
	roots, err := c.trustedCAs(env)
	if err != nil {
		return nil, err
	}
	config := &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: roots, ServerName: cmp.Or(c.config.TLSServerName, env.serverName),
		InsecureSkipVerify: c.config.TLSSkipVerify || env.skipVerify}
	if env.certFile == "" {
		return config, nil
	}
	cert, err := c.options.ReadFile(env.certFile)
	if err != nil {
		return nil, fmt.Errorf("CertFile: %w", err)
	}
	key, err := c.options.ReadFile(env.keyFile)
	if err != nil {
		return nil, fmt.Errorf("KeyFile: %w", err)
	}
	pair, err := tls.X509KeyPair(cert, key)
	if err != nil {
		return nil, fmt.Errorf("CertFile and KeyFile: %w", err)
	}
	config.Certificates = []tls.Certificate{pair}
	return config, nil
}

// trustedCAs returns the certificates of the first source that is set, or else nil for the system's.
func (c *Client) trustedCAs(env environment) (*x509.CertPool, error) {
	pool := x509.NewCertPool()
	if env.caFile == "" && pool.AppendCertsFromPEM([]byte(env.caPEM)) {
		return pool, nil
	}
	source := cmp.Or(env.caFile, env.caPath)
	if source == "" {
		return nil, nil
	}
	files := []string{source}
	if info, err := os.Stat(source); env.caFile == "" && err == nil && info.IsDir() {
		entries, err := os.ReadDir(source)
		if err != nil {
			return nil, fmt.Errorf("CAPath: %w", err)
		}
		files = nil
		for _, entry := range entries {
			file := filepath.Join(source, entry.Name())
			info, err := os.Stat(file)
			if err == nil && info.Mode().IsRegular() {
				files = append(files, file)
			}
		}
	}
	found := false
	for _, file := range files {
		content, err := c.options.ReadFile(file)
		if err != nil {
			return nil, fmt.Errorf("read CA certificates: %w", err)
		}
		added := pool.AppendCertsFromPEM(content)
		found = found || added
	}
	if !found {
		return nil, fmt.Errorf("%s contains no PEM certificate", source)
	}
	return pool, nil
}
