package apiclient

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"

	"lictor/internal/foundation/textfile"
	"lictor/internal/foundation/tlsconfig"
)

// TLS configures HTTPS. The files are in PEM, and CAPath is a directory that is searched recursively.
type TLS struct {
	CAFile, CAPath    string
	CertFile, KeyFile string
	ServerName        string
	SkipVerify        bool
}

func (t TLS) clientConfig() (*tls.Config, error) {
	config := &tls.Config{MinVersion: tls.VersionTLS12, ServerName: t.ServerName, InsecureSkipVerify: t.SkipVerify}
	if host, _, err := net.SplitHostPort(t.ServerName); err == nil {
		config.ServerName = host
	}
	roots, err := t.roots()
	if err != nil {
		return nil, err
	}
	config.RootCAs = roots
	if (t.CertFile == "") != (t.KeyFile == "") {
		return nil, fmt.Errorf("both client cert and client key must be provided")
	}
	if t.CertFile != "" {
		pair, err := tlsconfig.LoadKeyPair(t.CertFile, t.KeyFile)
		if err != nil {
			return nil, fmt.Errorf("load client certificate: %w", err)
		}
		config.Certificates = []tls.Certificate{pair}
	}
	return config, nil
}

// roots loads the trusted CA certificates. Nil selects the system's.
func (t TLS) roots() (*x509.CertPool, error) {
	files := []string{t.CAFile}
	if t.CAFile == "" {
		if t.CAPath == "" {
			return nil, nil
		}
		var err error
		if files, err = tlsconfig.ListFiles(t.CAPath); err != nil {
			return nil, fmt.Errorf("read CA certificates in %s: %w", t.CAPath, err)
		}
	}
	pool, found := x509.NewCertPool(), false
	for _, name := range files {
		pem, err := textfile.Read(name)
		if err != nil {
			return nil, fmt.Errorf("Error loading CA File: %w", err)
		}
		found = pool.AppendCertsFromPEM(pem) || found
	}
	if !found {
		return nil, fmt.Errorf("no CA certificate found in %s%s", t.CAFile, t.CAPath)
	}
	return pool, nil
}
