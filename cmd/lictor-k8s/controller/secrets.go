package controller

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/base64"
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
	// bootstrapAnnotation marks a server's volume claim as belonging to a cluster in which the management token was created.
	bootstrapAnnotation = "lictor/acl-bootstrapped"
)

// secretData is the content of a Secret.
type secretData map[string][]byte

// rootKeys are generated only for a new cluster, because the servers store their values.
func rootKeys() []string { return []string{gossipKey, managementKey, recoveryKey} }

// ensureCredentials creates or updates the root Secret. Generated Secrets have no owner, so that they outlive the release,
// like the volumes.
func (c *controller) ensureCredentials(ctx context.Context, p *pass, now time.Time) (err error) {
	p.claims, err = c.readClaims(ctx, *p.set)
	if err != nil {
		return err
	}
	p.bootstrapped = anyMarked(p.claims, bootstrapAnnotation)
	p.credentials, err = c.updateSecret(ctx, c.Credentials, func(data secretData) error {
		if err := c.fillRootKeys(ctx, data, anyMarked(p.claims, volumeAnnotation)); err != nil {
			return err
		}
		if len(c.Certificates) > 0 {
			if err := renewCA(data, now); err != nil {
				return err
			}
		}
		c.fillTokens(data)
		return nil
	})
	if err != nil {
		return err
	}
	return c.markClaims(ctx, p.claims, volumeAnnotation, c.Credentials)
}

// ensureSecrets maintains the root Secret and the certificates.
func (c *controller) ensureSecrets(ctx context.Context, p *pass, now time.Time) error {
	err := c.ensureCredentials(ctx, p, now)
	if p.credentials == nil {
		return err
	}
	for _, cert := range c.Certificates {
		_, certErr := c.updateSecret(ctx, cert.Secret, func(data secretData) error { return cert.renew(data, p.credentials, now) })
		err = errors.Join(err, certErr)
	}
	return err
}

// claimAnnotations holds the annotations of the servers' volume claims by path.
type claimAnnotations map[string]map[string]string

func (c *controller) readClaims(ctx context.Context, set statefulSet) (claimAnnotations, error) {
	claims := claimAnnotations{}
	for i := range set.Spec.Replicas {
		path := "persistentvolumeclaims/data-" + set.podName(i)
		var claim corev1.PersistentVolumeClaim
		err := c.kube.get(ctx, path, &claim)
		if err == nil {
			claims[path] = claim.Annotations
		} else if !errors.Is(err, errNotFound) {
			return nil, err
		}
	}
	return claims, nil
}

func anyMarked(claims claimAnnotations, key string) bool {
	for _, annotations := range claims {
		if annotations[key] != "" {
			return true
		}
	}
	return false
}

// markClaims annotates the claims that lack the key.
func (c *controller) markClaims(ctx context.Context, claims claimAnnotations, key, value string) error {
	var errs []error
	for path, annotations := range claims {
		if annotations[key] == "" {
			errs = append(errs, c.kube.call(ctx, http.MethodPatch, path, annotationPatch(key, value), nil))
		}
	}
	return errors.Join(errs...)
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

// fillTokens generates missing tokens.
func (c *controller) fillTokens(data secretData) {
	for name := range c.Policies {
		if len(data[name+"-token"]) == 0 {
			data[name+"-token"] = []byte(formatUUID(randomBytes(16)))
		}
	}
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
