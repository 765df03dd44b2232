//go:build e2e && linux

package kubernetes

import (
	"fmt"
	"slices"
)

// The types in this file have only the fields of the Kubernetes API that the test reads.

type metadata struct {
	Name, Namespace, UID       string
	Labels                     map[string]string
	DeletionGracePeriodSeconds *int
}

type pod struct {
	Metadata metadata
	Spec     struct {
		NodeName, Hostname, Subdomain     string
		ServiceAccountName, RestartPolicy string
		HostNetwork                       bool
		SecurityContext                   securityContext
		InitContainers, Containers        []container
		Volumes                           []volume
	}
	Status struct {
		PodIP             string
		Conditions        []condition
		ContainerStatuses []struct {
			RestartCount int
			State        struct{ Running *struct{} }
		}
	}
}

type condition struct{ Type, Status string }

func (p pod) path() string      { return corePath(p.Metadata.Namespace, "pods/"+p.Metadata.Name) }
func (p pod) terminating() bool { return p.Metadata.DeletionGracePeriodSeconds != nil }

func (p pod) restarts() (count int) {
	for _, status := range p.Status.ContainerStatuses {
		count += status.RestartCount
	}
	return count
}

func (p pod) running() bool {
	return !p.terminating() && len(p.Status.ContainerStatuses) > 0 && p.Status.ContainerStatuses[0].State.Running != nil
}

func (p pod) ready() bool {
	return !p.terminating() && slices.Contains(p.Status.Conditions, condition{"Ready", "True"})
}

type securityContext struct{ RunAsUser, RunAsGroup, FSGroup uint32 }

type container struct {
	Name, Image   string
	Command, Args []string
	Env           []envVar
	Ports         []struct {
		Name                    string
		ContainerPort, HostPort int
	}
	VolumeMounts                                []struct{ Name, MountPath, SubPath string }
	StartupProbe, LivenessProbe, ReadinessProbe *probe
	Lifecycle                                   struct{ PreStop *action }
}

// port resolves a port number or name.
func (c container) port(port any) string {
	for _, p := range c.Ports {
		if p.Name == port {
			return fmt.Sprint(p.ContainerPort)
		}
	}
	return fmt.Sprint(port)
}

type envVar struct {
	Name, Value string
	ValueFrom   *struct {
		FieldRef     *fieldRef
		SecretKeyRef *struct{ Name, Key string }
	}
}

type fieldRef struct{ FieldPath string }

type action struct {
	Exec    *struct{ Command []string }
	Sleep   *struct{ Seconds int }
	HTTPGet *struct {
		Scheme, Path string
		Port         any
	}
	TCPSocket *struct{ Port any }
}

type probe struct {
	action
	InitialDelaySeconds, PeriodSeconds, TimeoutSeconds, FailureThreshold int
}

type volume struct {
	Name                  string
	EmptyDir              *struct{}
	HostPath              *struct{ Path string }
	PersistentVolumeClaim *struct{ ClaimName string }
	ConfigMap, Secret     *keySource
	Projected             *struct {
		DefaultMode uint32
		Sources     []projection
	}
}

type projection struct {
	ConfigMap, Secret   *keySource
	ServiceAccountToken *struct{ Path string }
	DownwardAPI         *struct {
		Items []struct {
			Path     string
			FieldRef fieldRef
		}
	}
}

// keySource selects keys of a ConfigMap or a Secret.
type keySource struct {
	Name, SecretName string
	Optional         bool
	DefaultMode      uint32
	Items            []struct{ Key, Path string }
}

type secret struct {
	Metadata metadata
	Data     map[string][]byte
}

type service struct {
	Metadata metadata
	Spec     struct {
		ClusterIP string
		Ports     []servicePort
	}
}

type servicePort struct {
	Name, Protocol string
	Port           int
}

type endpointSlice struct {
	Metadata  metadata
	Ports     []servicePort
	Endpoints []struct {
		Addresses  []string
		Conditions struct{ Ready bool }
	}
}
