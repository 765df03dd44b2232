package controller

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// Keys of the credentials Secret. Each policy NAME adds the key NAME-token.
const (
	gossipKey     = "gossip-key"
	managementKey = "management-token"
	recoveryKey   = "recovery-token"
)

const (
	managedByLabel = "app.kubernetes.io/managed-by"
	managedBy      = "lictor-controller"
	// volumeAnnotation marks a server's volume claim as depending on the credentials.
	volumeAnnotation = "lictor/credentials"
)

// secretData is the content of a Secret.
type secretData map[string][]byte

// rootKeys are generated only for a new cluster, because the servers store their values.
func rootKeys() []string { return []string{gossipKey, managementKey, recoveryKey} }

// ensureSecrets creates or updates the generated Secrets, and returns the credentials. The Secrets have no owner, so that they
// outlive the release, like the volumes.
func (c *controller) ensureSecrets(ctx context.Context, set statefulSet, now time.Time) (secretData, error) {
	if c.Credentials == "" {
		return nil, nil
	}
	used, unmarked, err := c.readVolumes(ctx, set)
	if err != nil {
		return nil, err
	}
	credentials, err := c.updateSecret(ctx, c.Credentials, func(data secretData) error {
		if err := c.fillRootKeys(ctx, data, used); err != nil {
			return err
		}
		if len(c.Certificates) > 0 {
			if err := renewCA(data, now); err != nil {
				return err
			}
		}
		return c.fillTokens(data)
	})
	if err != nil {
		return nil, err
	}
	for _, path := range unmarked {
		patch := map[string]any{"metadata": map[string]any{"annotations": map[string]string{volumeAnnotation: c.Credentials}}}
		if err := c.kube.call(ctx, http.MethodPatch, path, patch, nil); err != nil {
			return nil, err
		}
	}
	for _, cert := range c.Certificates {
		if _, err := c.updateSecret(ctx, cert.Secret, func(data secretData) error { return cert.renew(data, credentials, now) }); err != nil {
			return nil, err
		}
	}
	return credentials, nil
}

// readVolumes reports whether any server's volume claim has the volumeAnnotation, and returns the paths of those that lack it.
func (c *controller) readVolumes(ctx context.Context, set statefulSet) (used bool, unmarked []string, err error) {
	for i := range set.Spec.Replicas {
		path := "persistentvolumeclaims/data-" + set.podName(i)
		var claim corev1.PersistentVolumeClaim
		err := c.kube.get(ctx, path, &claim)
		switch {
		case errors.Is(err, errNotFound):
		case err != nil:
			return false, nil, err
		case claim.Annotations[volumeAnnotation] == "":
			unmarked = append(unmarked, path)
		default:
			used = true
		}
	}
	return used, unmarked, nil
}

func (c *controller) fillRootKeys(ctx context.Context, data secretData, volumesUsed bool) error {
	var existing corev1.Secret
	if c.ExistingSecret != "" {
		if err := c.kube.get(ctx, "secrets/"+c.ExistingSecret, &existing); err != nil {
			return err
		}
	}
	for _, key := range rootKeys() {
		switch {
		case c.ExistingSecret != "":
			data[key] = bytes.TrimSpace(existing.Data[key])
			if len(data[key]) == 0 {
				return fmt.Errorf("existing Secret %s has no key %s", c.ExistingSecret, key)
			}
		case len(data[key]) > 0:
		case volumesUsed:
			return fmt.Errorf("%s is missing, but the servers' volumes depend on it: restore the Secret, set secrets.existingSecret, "+
				"or delete the volumes to start an empty cluster", key)
		case key == gossipKey:
			data[key] = base64.StdEncoding.AppendEncode(nil, randomBytes(32))
		default:
			data[key] = []byte(formatUUID(randomBytes(16)))
		}
	}
	return nil
}

// fillTokens generates missing tokens, and derives the agents' configuration files.
func (c *controller) fillTokens(data secretData) error {
	for name := range c.Policies {
		if len(data[name+"-token"]) == 0 {
			data[name+"-token"] = []byte(formatUUID(randomBytes(16)))
		}
	}
	// Client agents run on every node, so they get neither the management token nor the servers' recovery token.
	files := map[string]map[string]string{
		"server.json": {"agent": "server-token", "dns": "dns-token", "agent_recovery": recoveryKey, "initial_management": managementKey},
		"client.json": {"agent": "client-token", "dns": "dns-token"},
	}
	for file, keys := range files {
		if len(data[keys["agent"]]) == 0 {
			continue // Without the file, pods wait for their token instead of starting without it.
		}
		tokens := map[string]string{}
		for kind, key := range keys {
			tokens[kind] = string(data[key])
		}
		text, err := json.Marshal(map[string]any{"encrypt": string(data[gossipKey]), "acl": map[string]any{"tokens": tokens}})
		if err != nil {
			return err
		}
		data[file] = text
	}
	return nil
}

// updateSecret applies change to a Secret's data, which is empty for a new Secret, and writes the result if it differs.
// A concurrent write makes it fail.
func (c *controller) updateSecret(ctx context.Context, name string, change func(secretData) error) (secretData, error) {
	var secret corev1.Secret
	method, path := http.MethodPut, "secrets/"+name
	err := c.kube.get(ctx, path, &secret)
	if errors.Is(err, errNotFound) {
		method, path = http.MethodPost, "secrets"
		secret.ObjectMeta = metav1.ObjectMeta{Name: name, Labels: map[string]string{managedByLabel: managedBy}}
	} else if err != nil {
		return nil, err
	}
	if secret.Labels[managedByLabel] != managedBy {
		return nil, fmt.Errorf("refusing to change Secret %s, which lacks the label %s=%s", name, managedByLabel, managedBy)
	}
	data := secretData{}
	maps.Copy(data, secret.Data)
	if err := change(data); err != nil {
		return nil, fmt.Errorf("update Secret %s: %w", name, err)
	}
	if maps.EqualFunc(data, secret.Data, bytes.Equal) {
		return data, nil
	}
	secret.Data = data
	if err := c.kube.call(ctx, method, path, secret, nil); err != nil {
		return nil, err
	}
	c.log.Info("wrote Secret", "name", name)
	c.tokensSynced = time.Time{}
	return data, nil
}

func randomBytes(n int) []byte {
	b := make([]byte, n)
	rand.Read(b)
	return b
}

func formatUUID(b []byte) string {
	return fmt.Sprintf("%x-%x-%x-%x-%x", b[:4], b[4:6], b[6:8], b[8:10], b[10:16])
}
