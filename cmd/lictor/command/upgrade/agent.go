package upgrade

import (
	"errors"
	"fmt"
	"net/netip"
	"net/url"
	"slices"

	"lictor/agent/config"
	"lictor/internal/foundation/release"
	"lictor/internal/mesh/ca"
)

// These predicates inspect the agent's configuration, the members and the datacenters.

func bindsAllAddresses(k *cluster) ([]string, error) {
	return foundIf(k.settings.BindAddr == "0.0.0.0", "bind_addr is 0.0.0.0"), nil
}

func bindsOneAddress(k *cluster) ([]string, error) {
	address, err := netip.ParseAddr(k.settings.BindAddr)
	if err != nil {
		return nil, fmt.Errorf("bind_addr: %w", err)
	}
	return foundIf(!address.IsUnspecified(), "bind_addr is %s", address), nil
}

func opensGRPCPorts(k *cluster) ([]string, error) {
	s := k.settings
	return slices.Concat(foundIf(s.GRPCPort > 0, "ports.grpc is %d", s.GRPCPort), foundIf(s.GRPCTLSPort > 0, "ports.grpc_tls is %d", s.GRPCTLSPort)), nil
}

func writesPIDOrLogFile(k *cluster) ([]string, error) {
	s := k.settings
	return slices.Concat(foundIf(s.PidFile != "", "pid_file is %q", s.PidFile), foundIf(s.LogFilePath != "", "log_file is %q", s.LogFilePath)), nil
}

func enforcesRequestLimits(k *cluster) ([]string, error) {
	return foundIf(k.settings.RequestLimitsMode == "enforcing", "limits.request_limits is enforced"), nil
}

func limitsWriteRate(k *cluster) ([]string, error) {
	s := k.settings
	limited := s.RequestLimitsWriteRate > 0 || s.RequestLimitsSourceWriteRate > 0
	return foundIf(limited && s.RequestLimitsMode != "disabled", "limits.request_limits has a write rate"), nil
}

func replicatesKV(k *cluster) ([]string, error) {
	return foundIf(len(k.settings.KVReplication) > 0, "kv_replication in the configuration"), nil
}

// schedulesBackups looks for the service that reports the backups, unless files were given.
func schedulesBackups(k *cluster) ([]string, error) {
	if k.files != nil && k.settings.ServerMode {
		return foundIf(k.files.Backup.Enabled(), "snapshot_agent in the configuration"), nil
	}
	names, err := k.serviceNames(`ServiceName == "consul-snapshot"`)
	return found("the service of snapshot_agent", names), err
}

func sendsOneAddressByWeight(k *cluster) ([]string, error) {
	return inFiles(k, "dns_config.use_weights", "0.3.0", func(c *config.Config) bool {
		return c.DNS.Config.UseWeights && c.DNS.Config.ARecordLimit == 0
	})
}

// hasUnusableCASettings finds the settings that earlier releases replaced with a generated root.
func hasUnusableCASettings(k *cluster) ([]string, error) {
	if provider := k.settings.ConnectCAProvider; provider != "" && provider != ca.BuiltinProvider {
		return []string{fmt.Sprintf("connect.ca_provider is %q", provider)}, nil
	}
	if _, isSet := k.settings.ConnectCAConfig.(string); !isSet {
		return nil, nil
	}
	return inFiles(k, "connect.ca_config", firstRelease, func(c *config.Config) bool {
		bootstrap, err := ca.ParseConfigured(c.Mesh.Connect.CAProvider, c.Mesh.Connect.CAConfig)
		return err != nil && !bootstrap.CreatesRoot()
	})
}

func isFederated(k *cluster) ([]string, error) {
	names, err := get[[]string](k, "/v1/catalog/datacenters", nil)
	if primary := k.settings.PrimaryDatacenter; primary != "" {
		names = append(names, primary)
	}
	return found("other datacenters", slices.DeleteFunc(names, func(name string) bool { return name == k.self.Config.Datacenter })), err
}

func isPrimaryOfConsul(k *cluster) ([]string, error) {
	own := k.self.DebugConfig
	if own.PrimaryDatacenter != "" && own.PrimaryDatacenter != own.Datacenter {
		return nil, nil
	}
	if !own.ServerMode {
		return nil, errors.New("only servers see the WAN pool: send the command to a server")
	}
	members, err := k.pool(url.Values{"releases": {""}, "wan": {"1"}})
	var names []string
	for _, m := range members {
		if m.Tags["dc"] != own.Datacenter && !release.Valid(m.Release) {
			names = append(names, m.Name)
		}
	}
	return found("servers of other datacenters that may run Consul", names), err
}

func awaitsFinalization(k *cluster) ([]string, error) {
	status, err := getFeature[upgradeStatus](k, "0.3.0", "/v1/operator/upgrade")
	if err != nil {
		return nil, err
	}
	if release.AtLeast(status.Release, "0.7.0") { // Finalized is about that release
		status.Finalized = len(status.Pending) == 0
	}
	return foundIf(!status.Finalized || !release.AtLeast(status.Release, "0.4.0"), "the datacenter is not finalized for 0.4.0"), nil
}
