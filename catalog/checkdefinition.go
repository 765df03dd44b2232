package catalog

import (
	"cmp"
	"fmt"
	"reflect"
	"time"
)

// The values of Check.Type.
const (
	TypeTTL       = "ttl"
	TypeHTTP      = "http"
	TypeTCP       = "tcp"
	TypeUDP       = "udp"
	TypeScript    = "script"
	TypeDocker    = "docker"
	TypeGRPC      = "grpc"
	TypeH2PING    = "h2ping"
	TypeAlias     = "alias"
	TypeOSService = "os_service"
)

// Type returns the check type that the definition selects, or "". If it selects several, the order of precedence is alias, Docker,
// script, HTTP, TCP, UDP, TTL, gRPC, H2PING, OS service.
func (d *CheckDefinition) Type() string {
	switch {
	case d.AliasNode != "" || d.AliasService != "":
		return TypeAlias
	case len(d.ScriptArgs) > 0 && d.DockerContainerID != "":
		return TypeDocker
	case len(d.ScriptArgs) > 0:
		return TypeScript
	case d.HTTP != "":
		return TypeHTTP
	case d.TCP != "":
		return TypeTCP
	case d.UDP != "":
		return TypeUDP
	case d.TTL > 0:
		return TypeTTL
	case d.GRPC != "":
		return TypeGRPC
	case d.H2PING != "":
		return TypeH2PING
	case d.OSService != "":
		return TypeOSService
	}
	return ""
}

// periodic reports whether the definition selects a check type that runs at an interval.
func (d *CheckDefinition) periodic() bool {
	return len(d.ScriptArgs) > 0 || d.HTTP != "" || d.TCP != "" || d.UDP != "" || d.GRPC != "" || d.H2PING != "" || d.OSService != ""
}

// Validate checks that the definition can be run. Its errors use Consul's texts, and callers add a prefix such as "Invalid check:
// ".
func (d *CheckDefinition) Validate() error {
	switch {
	case d.Interval > 0 && d.TTL > 0:
		return fmt.Errorf("Interval and TTL cannot both be specified")
	case d.periodic() && d.Interval <= 0:
		return fmt.Errorf("Interval must be > 0 for Script, HTTP, H2PING, TCP, UDP or OSService checks")
	case d.Type() == "":
		return fmt.Errorf("TTL must be > 0 for TTL checks")
	case d.OutputMaxSize < 0:
		return fmt.Errorf("MaxOutputMaxSize must be positive")
	case d.FailuresBeforeWarning > d.FailuresBeforeCritical:
		return fmt.Errorf("FailuresBeforeWarning can't be higher than FailuresBeforeCritical")
	}
	return nil
}

// ValidStatus reports whether status is a valid initial status: passing, warning, critical or empty.
func ValidStatus(status string) bool {
	return status == "" || status == Passing || status == Warning || status == Critical
}

// Identity returns the check's ID: the first of ID, CheckID and Name that is set.
func (d *CheckDefinition) Identity() string {
	for _, id := range []string{d.ID, d.CheckID, d.Name} {
		if id != "" {
			return id
		}
	}
	return ""
}

// DisplacedCheckID returns the ID under which a check continues after a check of another service has taken its own: ID:SERVICE_ID,
// or ID:node for a node check. The suffix is repeated while the result is taken.
func DisplacedCheckID(id, serviceID string, taken func(id string) bool) string {
	suffix := ":" + cmp.Or(serviceID, "node")
	id += suffix
	for taken(id) {
		id += suffix
	}
	return id
}

// empty reports whether no field is set. Clients that encode every field send an unused check with empty lists and false.
func (d *CheckDefinition) empty() bool {
	copied := *d
	if len(copied.ScriptArgs) == 0 {
		copied.ScriptArgs = nil
	}
	if len(copied.Header) == 0 {
		copied.Header = nil
	}
	if copied.H2PingUseTLS != nil && !*copied.H2PingUseTLS {
		copied.H2PingUseTLS = nil
	}
	return reflect.ValueOf(copied).IsZero()
}

// Check returns the catalog row for the definition. instance is nil for a node check. The status defaults to critical.
func (d *CheckDefinition) Check(node string, instance *Instance) *Check {
	c := &Check{
		Node:     node,
		CheckID:  d.Identity(),
		Name:     d.Name,
		Status:   d.Status,
		Notes:    d.Notes,
		Type:     d.Type(),
		Interval: time.Duration(d.Interval).String(),
		Timeout:  time.Duration(d.Timeout).String(),
	}
	if c.Status == "" {
		c.Status = Critical
	}
	if instance != nil {
		c.ServiceID, c.ServiceName, c.ServiceTags = instance.ID, instance.Service, instance.Tags
	}
	return c
}
