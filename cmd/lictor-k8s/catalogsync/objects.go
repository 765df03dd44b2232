package catalogsync

import (
	"cmp"
	"strings"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"
)

// The types in this file hold the fields of Kubernetes objects that the mapping reads. They are immutable.

// A key is the namespace and name of an object.
type key = types.NamespacedName

type service struct {
	key
	uid          types.UID
	annotations  map[string]string // without annotationPrefix
	kind         corev1.ServiceType
	ports        []port
	nodePorts    []port
	family       string // the primary IP family
	hasSelector  bool
	externalIPs  []string
	ingress      []string
	externalName string
}

type port struct {
	name   string
	number int
}

type endpointSlice struct {
	service   key
	family    string
	ports     []port
	endpoints []endpoint
}

type endpoint struct {
	address, pod, node, zone string
	ready                    bool
}

type node struct {
	internal, external []string
	locality           locality
}

func stripService(in *corev1.Service) *service {
	s := &service{key: key{Namespace: in.Namespace, Name: in.Name}, uid: in.UID, annotations: map[string]string{}, kind: in.Spec.Type,
		hasSelector: len(in.Spec.Selector) > 0, externalIPs: in.Spec.ExternalIPs, externalName: strings.TrimSuffix(in.Spec.ExternalName, ".")}
	for name, value := range in.Annotations {
		if short, ok := strings.CutPrefix(name, annotationPrefix); ok {
			s.annotations[short] = value
		}
	}
	for _, p := range in.Spec.Ports {
		s.ports = append(s.ports, port{p.Name, int(p.Port)})
		s.nodePorts = append(s.nodePorts, port{p.Name, int(p.NodePort)})
	}
	if len(in.Spec.IPFamilies) > 0 {
		s.family = string(in.Spec.IPFamilies[0])
	}
	for _, ingress := range in.Status.LoadBalancer.Ingress {
		if address := cmp.Or(ingress.IP, ingress.Hostname); address != "" {
			s.ingress = append(s.ingress, address)
		}
	}
	return s
}

func stripSlice(in *discoveryv1.EndpointSlice) *endpointSlice {
	s := &endpointSlice{service: key{Namespace: in.Namespace, Name: in.Labels[discoveryv1.LabelServiceName]}, family: string(in.AddressType)}
	for _, p := range in.Ports {
		if p.Port != nil {
			s.ports = append(s.ports, port{ptr.Deref(p.Name, ""), int(*p.Port)})
		}
	}
	for _, e := range in.Endpoints {
		if len(e.Addresses) == 0 {
			continue
		}
		c := e.Conditions
		// With publishNotReadyAddresses, Ready is always true and only Serving follows the pod.
		ready := ptr.Deref(c.Ready, true) && ptr.Deref(c.Serving, true) && !ptr.Deref(c.Terminating, false)
		out := endpoint{address: e.Addresses[0], node: ptr.Deref(e.NodeName, ""), zone: ptr.Deref(e.Zone, ""), ready: ready}
		if e.TargetRef != nil {
			out.pod = cmp.Or(string(e.TargetRef.UID), e.TargetRef.Name)
		}
		s.endpoints = append(s.endpoints, out)
	}
	return s
}

func stripNode(in *corev1.Node) *node {
	n := &node{locality: locality{Region: in.Labels[corev1.LabelTopologyRegion], Zone: in.Labels[corev1.LabelTopologyZone]}}
	for _, a := range in.Status.Addresses {
		switch a.Type {
		case corev1.NodeInternalIP:
			n.internal = append(n.internal, a.Address)
		case corev1.NodeExternalIP:
			n.external = append(n.external, a.Address)
		}
	}
	return n
}
