package vault

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"os"
	"path/filepath"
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
	return c.options.Dial(ctx, network, address)
}

// dialTLS reads the TLS files for each connection, so that renewed certificates are used without a restart.
func (c *Client) dialTLS(ctx context.Context, network, address string) (net.Conn, error) {
	ctx, cancel := c.connectContext(ctx)
	defer cancel()
	config, err := c.tlsConfig()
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

func (c *Client) tlsConfig() (*tls.Config, error) {
	roots, err := c.trustedCAs()
	if err != nil {
		return nil, err
	}
	config := &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: roots, ServerName: c.config.TLSServerName, InsecureSkipVerify: c.config.TLSSkipVerify}
	if c.config.CertFile == "" {
		return config, nil
	}
	cert, err := c.options.ReadFile(c.config.CertFile)
	if err != nil {
		return nil, fmt.Errorf("CertFile: %w", err)
	}
	key, err := c.options.ReadFile(c.config.KeyFile)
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

// trustedCAs returns the certificates in CAFile, or else those in CAPath, or else nil for the system's.
func (c *Client) trustedCAs() (*x509.CertPool, error) {
	source, files := c.config.CAFile, []string{c.config.CAFile}
	if source == "" {
		if c.config.CAPath == "" {
			return nil, nil
		}
		entries, err := os.ReadDir(c.config.CAPath)
		if err != nil {
			return nil, fmt.Errorf("CAPath: %w", err)
		}
		source, files = c.config.CAPath, nil
		for _, entry := range entries {
			file := filepath.Join(source, entry.Name())
			info, err := os.Stat(file)
			if err == nil && info.Mode().IsRegular() {
				files = append(files, file)
			}
		}
	}
	pool, found := x509.NewCertPool(), false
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
