package catalogsync

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
)

// kubeTimeout limits one request to the API server, other than a watch.
const kubeTimeout = time.Minute

// A kube has a REST client for each API group that the sync uses. The generated clientset would link all other groups too.
type kube struct{ core, discovery *rest.RESTClient }

func newKube(kubeconfig string) (*kube, error) {
	config, err := loadKubeconfig(kubeconfig)
	if err != nil {
		return nil, err
	}
	scheme := runtime.NewScheme()
	err = errors.Join(corev1.AddToScheme(scheme), discoveryv1.AddToScheme(scheme))
	if err != nil {
		return nil, err
	}
	config.NegotiatedSerializer = serializer.NewCodecFactory(scheme).WithoutConversion()
	config.AcceptContentTypes = runtime.ContentTypeProtobuf + "," + runtime.ContentTypeJSON
	config.UserAgent = "lictor-k8s-sync"
	config.QPS, config.Burst = 50, 100
	clientFor := func(path string, version schema.GroupVersion) (*rest.RESTClient, error) {
		c := rest.CopyConfig(config)
		c.APIPath, c.GroupVersion = path, &version
		return rest.RESTClientFor(c)
	}
	core, err := clientFor("/api", corev1.SchemeGroupVersion)
	if err != nil {
		return nil, err
	}
	discovery, err := clientFor("/apis", discoveryv1.SchemeGroupVersion)
	return &kube{core: core, discovery: discovery}, err
}

// loadKubeconfig never reads ~/.kube/config by itself: its current context could be any cluster.
func loadKubeconfig(path string) (*rest.Config, error) {
	if path == "" && os.Getenv(clientcmd.RecommendedConfigPathEnvVar) == "" {
		config, err := rest.InClusterConfig()
		if errors.Is(err, rest.ErrNotInCluster) {
			return nil, errors.New("not running in a pod: set -kubeconfig or KUBECONFIG")
		}
		return config, err
	}
	loader := clientcmd.NewDefaultClientConfigLoadingRules()
	loader.ExplicitPath, loader.MigrationRules = path, nil
	return clientcmd.NewNonInteractiveDeferredLoadingClientConfig(loader, &clientcmd.ConfigOverrides{}).ClientConfig()
}

// clusterID returns the UID of kube-system, which cannot be deleted.
func (k *kube) clusterID(ctx context.Context) (string, error) {
	var namespace corev1.Namespace
	err := k.core.Get().Resource("namespaces").Name("kube-system").Timeout(kubeTimeout).Do(ctx).Into(&namespace)
	if err != nil {
		return "", fmt.Errorf("get namespace kube-system: %w", err)
	}
	if namespace.UID == "" {
		return "", errors.New("namespace kube-system has no UID: set -cluster-id")
	}
	return string(namespace.UID), nil
}

func hostname() string {
	name, err := os.Hostname()
	if err != nil {
		return "unknown"
	}
	return name
}
