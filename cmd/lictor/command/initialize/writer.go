package initialize

import (
	"bytes"
	"encoding/json"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"text/template"

	"github.com/google/uuid"

	"lictor/cmd/lictor/certfile"
	"lictor/cmd/lictor/cli"
	"lictor/dist/monitoring"
	"lictor/internal/foundation/sys/atomicfile"
	"lictor/internal/foundation/tlsconfig"
)

const backupFile = "backup.hcl"

// createDirectory creates a directory that must not exist. It appears only once fill has written all of its files.
func createDirectory(dir string, fill func(staging string) error) error {
	if err := certfile.RequireAbsent(dir); err != nil {
		return err
	}
	dir = filepath.Clean(dir)
	staging, err := os.MkdirTemp(filepath.Dir(dir), ".lictor-init-")
	if err != nil {
		return cli.Failf("Error creating %s: %w", dir, err)
	}
	defer os.RemoveAll(staging)
	if err := fill(staging); err != nil {
		return err
	}
	return rename(staging, dir)
}

// rename durably moves a directory to a name that is not in use.
func rename(from, to string) error {
	err := os.Rename(from, to)
	if err == nil {
		err = atomicfile.SyncDir(filepath.Dir(to))
	}
	if err != nil {
		return cli.Failf("%w", err)
	}
	return nil
}

func exists(path string) bool { return certfile.RequireAbsent(path) != nil }

// A writer writes files of a cluster directory, each atomically. It stops at the first error.
type writer struct {
	*cluster
	ca      tlsconfig.Pair // signs certificates
	trusted []byte         // the CA certificates that agents trust
	days    int            // certificate lifetime
	changed []string       // the files that were created or changed
	err     error
}

func (w *writer) fail(err error) {
	if w.err == nil && err != nil {
		w.err = cli.Failf("%w", err)
	}
}

// file creates or replaces a file, unless it already has the content.
func (w *writer) file(path string, content []byte, mode fs.FileMode) {
	if old, err := os.ReadFile(path); w.err != nil || (err == nil && bytes.Equal(old, content)) {
		return
	}
	if w.fail(os.MkdirAll(filepath.Dir(path), 0o700)); w.err == nil {
		w.fail(atomicfile.Replace(path, content, mode))
		w.changed = append(w.changed, path)
	}
}

func (w *writer) template(path string, t *template.Template, data any, mode fs.FileMode) {
	var text bytes.Buffer
	w.fail(t.Execute(&text, data))
	w.file(path, text.Bytes(), mode)
}

func (w *writer) json(path string, value any, mode fs.FileMode) {
	text, err := json.MarshalIndent(value, "", "  ")
	w.fail(err)
	w.file(path, append(text, '\n'), mode)
}

// agent writes a new agent's files, except its tokens, to dir.
func (w *writer) agent(dir string, a agent) {
	w.agentCertificate(dir, a)
	w.template(filepath.Join(dir, configFile), configuration, struct {
		*cluster
		agent
		RecoveryToken string // different for each agent, so that one host's files give no access to another agent
	}{w.cluster, a, uuid.NewString()}, certfile.SecretMode)
	if !a.Server || !w.Production {
		return
	}
	first := w.agents[0]
	if a == first {
		w.file(filepath.Join(dir, backupFile), []byte(backupConfiguration), certfile.SecretMode)
	} else if path := w.path(first.dir, backupFile); exists(path) {
		text, err := os.ReadFile(path)
		w.fail(err)
		w.file(filepath.Join(dir, backupFile), text, certfile.SecretMode)
	}
}

// agentCertificate issues an agent's certificate. It writes ca.pem last, so that an agent which serves a certificate from
// beside that file must have received this version of it or a later one.
func (w *writer) agentCertificate(dir string, a agent) {
	l := tlsconfig.AgentLeaf("client", w.Datacenter, w.Domain)
	if a.Server {
		l = tlsconfig.AgentLeaf("server", w.Datacenter, w.Domain)
		l.Names = append(l.Names, a.Name+"."+l.CommonName, "consul.service."+w.Domain, "consul.service."+w.Datacenter+"."+w.Domain)
	}
	if ip := net.ParseIP(a.Address); ip != nil {
		l.Addresses = append(l.Addresses, ip)
	}
	w.certificate(filepath.Join(dir, "cert.pem"), filepath.Join(dir, "key.pem"), l)
	w.file(filepath.Join(dir, "ca.pem"), w.trusted, certfile.PublicMode)
}

func (w *writer) cliCertificate() {
	w.certificate(w.path("cli", "cli.pem"), w.path("cli", "cli-key.pem"), tlsconfig.AgentLeaf("cli", w.Datacenter, w.Domain))
	w.file(w.path("cli", "ca.pem"), w.trusted, certfile.PublicMode)
}

// certificate writes a new certificate and key. It retains the names and addresses of a certificate that it replaces.
func (w *writer) certificate(certFile, keyFile string, l tlsconfig.LeafOptions) {
	if old, err := readCertificate(certFile); err == nil {
		for _, name := range old.DNSNames {
			if !slices.Contains(l.Names, name) {
				l.Names = append(l.Names, name)
			}
		}
		for _, ip := range old.IPAddresses {
			if !slices.ContainsFunc(l.Addresses, ip.Equal) {
				l.Addresses = append(l.Addresses, ip)
			}
		}
	}
	var err error
	l.Valid, err = certfile.ValidDays(w.days)
	w.fail(err)
	pair, err := tlsconfig.Issue(w.ca, l)
	w.fail(err)
	w.file(keyFile, pair.Key, certfile.SecretMode)
	w.file(certFile, pair.Cert, certfile.PublicMode)
}

// prometheus writes a new prometheus directory, except its token.
func (w *writer) prometheus() {
	w.file(w.path("prometheus", "prometheus.yaml"), []byte(monitoring.Prometheus), certfile.PublicMode)
	w.file(w.path("prometheus", "alerts.yaml"), []byte(monitoring.Alerts), certfile.PublicMode)
	w.file(w.path("prometheus", "ca.pem"), w.trusted, certfile.PublicMode)
	w.targets()
}

// targets writes the list of agents for Prometheus.
func (w *writer) targets() {
	if !w.Production {
		return
	}
	var all []string
	for _, a := range w.agents {
		all = append(all, w.endpoint(a))
	}
	group := map[string]any{"targets": all, "labels": map[string]string{"dc": w.Datacenter}}
	w.json(w.targetsFile(w.Datacenter), []any{group}, certfile.PublicMode)
}

// setWhere sets a key in each lictor.hcl that matches, and returns the names of the agents whose file changed.
func (w *writer) setWhere(key, literal string, match func(settings) bool) (changed []string) {
	for _, a := range w.agents {
		file := w.path(a.dir, configFile)
		before, err := readSettings(file)
		w.fail(err)
		if w.err != nil || !match(before) {
			continue
		}
		after, err := before.with(key, literal)
		w.fail(err)
		if len(before.differences(after)) > 0 {
			w.file(file, []byte(after.text), certfile.SecretMode)
			changed = append(changed, a.Name)
		}
	}
	return changed
}
