//go:build e2e && linux

package kubernetes

import (
	"fmt"
	"regexp"

	"lictor/internal/test/kit/movedclock"
)

var variableReference = regexp.MustCompile(`\$\(\w+\)`)

// expand replaces each $(NAME) that env defines.
func expand(text string, env map[string]string) string {
	return variableReference.ReplaceAllStringFunc(text, func(reference string) string {
		if value, ok := env[reference[2:len(reference)-1]]; ok {
			return value
		}
		return reference
	})
}

func (w *podWorker) environment(c container) (map[string]string, error) {
	env := map[string]string{
		"PATH":                    "/usr/local/bin:/usr/bin:/bin",
		"HOSTNAME":                w.hostname(),
		"KUBERNETES_SERVICE_HOST": hostIP,
		"KUBERNETES_SERVICE_PORT": apiPort,
	}
	if w.clockFile != "" {
		env[movedclock.Variable] = clockPath
	}
	for _, v := range c.Env {
		value, err := w.variable(v, env)
		if err != nil {
			return nil, fmt.Errorf("variable %s: %w", v.Name, err)
		}
		env[v.Name] = value
	}
	return env, nil
}

func (w *podWorker) variable(v envVar, env map[string]string) (string, error) {
	switch {
	case v.ValueFrom == nil:
		return expand(v.Value, env), nil
	case v.ValueFrom.FieldRef != nil:
		return w.field(v.ValueFrom.FieldRef.FieldPath)
	case v.ValueFrom.SecretKeyRef != nil:
		ref := v.ValueFrom.SecretKeyRef
		data, err := w.readSecret(ref.Name)
		if err == nil && data[ref.Key] == nil {
			err = fmt.Errorf("secret %s has no key %s", ref.Name, ref.Key)
		}
		return string(data[ref.Key]), err
	}
	return "", fmt.Errorf("the stand-in does not support the source of %s", v.Name)
}

// field implements the downward API.
func (w *podWorker) field(path string) (string, error) {
	value, ok := map[string]string{
		"metadata.name":      w.pod.Metadata.Name,
		"metadata.namespace": w.pod.Metadata.Namespace,
		"metadata.uid":       w.pod.Metadata.UID,
		"spec.nodeName":      w.pod.Spec.NodeName,
		"status.podIP":       w.sandbox.ip,
		"status.hostIP":      w.nodeIP(),
	}[path]
	if !ok {
		return "", fmt.Errorf("the stand-in does not support the field %s", path)
	}
	return value, nil
}
