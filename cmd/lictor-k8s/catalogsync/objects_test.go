package catalogsync

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// kubeService returns a ClusterIP Service in the namespace "app". Each annotation is NAME=VALUE, without the prefix.
func kubeService(name string, annotations ...string) *corev1.Service {
	s := &corev1.Service{
		TypeMeta:   metav1.TypeMeta{APIVersion: "v1", Kind: "Service"},
		ObjectMeta: metav1.ObjectMeta{Namespace: "app", Name: name, Annotations: map[string]string{}},
		Spec: corev1.ServiceSpec{Type: corev1.ServiceTypeClusterIP, IPFamilies: []corev1.IPFamily{corev1.IPv4Protocol},
			Ports: []corev1.ServicePort{{Name: "http", Port: 80, NodePort: 30080}, {Name: "admin", Port: 90, NodePort: 30090}}},
	}
	for _, annotation := range annotations {
		name, value, _ := strings.Cut(annotation, "=")
		s.Annotations[annotationPrefix+name] = value
	}
	return s
}

// kubeSlice returns a slice for kubeService. Each endpoint is an address, followed by any of "unready", "terminating",
// "published" (unready, with publishNotReadyAddresses), "pod=NAME", "node=NAME" and "zone=NAME".
func kubeSlice(service string, endpoints ...string) *discoveryv1.EndpointSlice {
	s := &discoveryv1.EndpointSlice{
		TypeMeta:    metav1.TypeMeta{APIVersion: "discovery.k8s.io/v1", Kind: "EndpointSlice"},
		ObjectMeta:  metav1.ObjectMeta{Namespace: "app", Name: service + "-1", Labels: map[string]string{discoveryv1.LabelServiceName: service}},
		AddressType: discoveryv1.AddressTypeIPv4,
		Ports:       []discoveryv1.EndpointPort{{Name: new("admin"), Port: new(int32(9090))}, {Name: new("http"), Port: new(int32(8080))}},
	}
	for _, text := range endpoints {
		words := strings.Fields(text)
		e := discoveryv1.Endpoint{Addresses: words[:1]}
		if strings.Contains(words[0], ":") {
			s.AddressType = discoveryv1.AddressTypeIPv6
		}
		for _, word := range words[1:] {
			switch name, value, _ := strings.Cut(word, "="); name {
			case "unready":
				e.Conditions.Ready = new(false)
			case "terminating":
				e.Conditions = discoveryv1.EndpointConditions{Ready: new(true), Serving: new(true), Terminating: new(true)}
			case "published":
				e.Conditions = discoveryv1.EndpointConditions{Ready: new(true), Serving: new(false)}
			case "pod":
				e.TargetRef = &corev1.ObjectReference{UID: types.UID(value)}
			case "node":
				e.NodeName = &value
			case "zone":
				e.Zone = &value
			}
		}
		s.Endpoints = append(s.Endpoints, e)
	}
	return s
}

func testRules(t testing.TB, args ...string) *rules {
	o, err := parseOptions(append(args, "-cluster-id=east"), nil)
	must(t, err)
	return &o.rules
}
