package agent

import "lictor/agent/autoconfig"

// A credentialSource provides the agent's certificate, and possibly its gossip keys and tokens. Package tlsconfig decides what each
// source's roots are trusted for, and when configured files take precedence.
type credentialSource interface {
	// install runs before the agent accepts or opens a connection.
	install() error
	// start keeps the credentials current until the agent stops.
	start()
	// renew asks for an early renewal, if the source supports that. It does not block.
	renew()
	// reencrypt rewrites the saved credentials with the active encryption key.
	reencrypt() error
}

// openCredentials chooses the source and loads it, which can change the startup configuration.
func (a *Agent) openCredentials() (err error) {
	if a.Cfg.Enrollment.Enabled {
		a.credentials, err = openEnrolledSource(a)
		return err
	}
	a.credentials = fileSource{a}
	if err = refuseEnrolledData(a.Cfg); err == nil && a.Cfg.AutoCert() {
		a.credentials, err = openAutoSource(a)
	}
	return err
}

// startCredentials starts renewal. A server of any source also trusts the certificates that it signs for auto_encrypt and auto_config.
func (a *Agent) startCredentials() {
	if a.server != nil && a.Cfg.SignsAgentCerts() {
		a.tasks.Go(func() { autoconfig.WatchRoots(a.ctx, a.views, a.Log, a.transport.certs.TrustMeshCA) })
	}
	a.credentials.start()
}

// fileSource has only the configured files, which the transport loads and watches. The other sources build on it.
type fileSource struct{ *Agent }

func (fileSource) install() error { return nil }
func (fileSource) start()         {}
func (fileSource) renew()         {}

// reencrypt covers the files from an earlier use of auto_encrypt or auto_config.
func (a fileSource) reencrypt() error { return a.newAutoClient().Reencrypt() }
