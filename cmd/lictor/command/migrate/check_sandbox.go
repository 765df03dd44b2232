package migrate

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"lictor/agent/config"
	"lictor/agent/watch"
	"lictor/catalog"
)

// checkSandbox warns of what the packaged unit may block in the configuration that was read from paths.
func (k *clusterCheck) checkSandbox(paths []string) {
	if k.config == nil || runtime.GOOS != "linux" {
		return
	}
	s := &sandbox{local: true}
	for _, name := range paths {
		if abs, err := filepath.Abs(name); err == nil {
			s.read("configuration", abs)
		}
	}
	s.read("Vault CA", k.vaultFiles...)
	s.addPaths(k.config)
	s.addCommands(k.config)
	s.report(k.warn)
}

func (s *sandbox) addPaths(c *config.Config) {
	s.writeDir("data_dir", c.Node.DataDir)
	s.writeDir("snapshot_agent.local_storage", c.Backup.Local.Path)
	s.writeFile("log_file", c.Log.File)
	s.writeFile("pid_file", c.Node.PIDFile)
	for _, name := range slices.Sorted(maps.Keys(c.Paid.Audit.Sink)) {
		s.writeFile("audit.sink", c.Paid.Audit.Sink[name].Path)
	}
	e := &c.Network.Endpoints
	for _, listener := range slices.Concat(e.HTTP, e.HTTPS, e.GRPC, e.GRPCTLS) {
		if listener.Network == "unix" {
			s.writeFile("addresses", listener.Address)
		}
	}
	for _, t := range []*config.TLSProtocol{&c.TLS.InternalRPC, &c.TLS.HTTPS, &c.TLS.GRPC} {
		s.read("tls", t.CAFile, t.CAPath, t.CertFile, t.KeyFile)
	}
	s.read("ui_config", append([]string{c.UI.Dir}, c.UI.ProviderFiles...)...)
	s.read("auto_config.intro_token_file", c.Auto.Config.IntroFile)
	s.read("encryption_at_rest.key_file", c.AtRest.KeyFile)
	if socket, ok := strings.CutPrefix(c.Telemetry.DogstatsdAddr, "unix://"); ok {
		s.read("telemetry.dogstatsd_addr", socket)
	}
}

func (s *sandbox) addCommands(c *config.Config) {
	s.addChecks(c.Checks.Checks, c.Checks.Services)
	registered, _ := os.ReadDir(filepath.Join(c.Node.DataDir, "checks")) // over HTTP; checkDataDir reports a lack of permission
	for _, entry := range registered {
		var file struct {
			Check   struct{ CheckID string }
			ChkType commandCheck
		}
		if content, err := os.ReadFile(filepath.Join(c.Node.DataDir, "checks", entry.Name())); err == nil && json.Unmarshal(content, &file) == nil {
			s.runCheck(fmt.Sprintf("check %q", file.Check.CheckID), file.ChkType)
		}
	}
	for i, d := range c.Watches.Definitions() {
		if script, ok := d.Handler.(*watch.Script); ok && script.Line != "" {
			s.run(fmt.Sprintf("watches[%d]", i), []string{script.Line})
		} else if ok {
			s.run(fmt.Sprintf("watches[%d]", i), script.Args)
		}
	}
}

// commandCheck holds the fields that decide whether a check runs a command on the agent's host.
type commandCheck struct {
	ScriptArgs        []string
	DockerContainerID string
}

func (s *sandbox) runCheck(owner string, c commandCheck) {
	if c.DockerContainerID == "" {
		s.run(owner, c.ScriptArgs)
	}
}

func (s *sandbox) addChecks(checks []*catalog.CheckDefinition, services []*catalog.ServiceDefinition) {
	for _, d := range checks {
		s.runCheck(fmt.Sprintf("check %q", d.Identity()), commandCheck{d.ScriptArgs, d.DockerContainerID})
	}
	for _, service := range services {
		owner := fmt.Sprintf("check of service %q", cmp.Or(service.ID, service.Name))
		definitions := append([]*catalog.CheckDefinition{service.Check}, service.Checks...)
		if service.Connect != nil && service.Connect.SidecarService != nil {
			definitions = append(append(definitions, service.Connect.SidecarService.Check), service.Connect.SidecarService.Checks...)
		}
		for _, d := range definitions {
			if d != nil {
				s.runCheck(owner, commandCheck{d.ScriptArgs, d.DockerContainerID})
			}
		}
	}
}
