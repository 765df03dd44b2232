package catalogsync

import (
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

const annotationPrefix = "consul.hashicorp.com/"

// The metadata keys of instances.
const (
	metaSource    = "external-source"
	metaNamespace = "external-k8s-ns"
	metaZone      = "external-k8s-topology-zone"
	metaCluster   = "lictor-k8s-cluster"
	metaService   = "lictor-k8s-service"
)

// The catalog's limits, and one for tags so that an instance always fits in a transaction.
const (
	maxMetaPairs = 64
	maxMetaValue = 512
	maxWeight    = 65535
	maxTagBytes  = 8 << 10
)

var (
	validMetaKey     = regexp.MustCompile(`^[A-Za-z0-9_-]{1,128}$`)
	validServiceName = regexp.MustCompile(`^[^\pC\pZ/*]{1,256}$`)
)

// settings are the result of a Service's annotations.
type settings struct {
	template instance // has no ID, address or port
	// portNumber is registered as it is. If it is 0, the port named portName is used.
	portNumber int
	portName   string
}

// selects reports whether a Service is registered. With an invalid annotation it returns true and an error.
func (r *rules) selects(s *service) (bool, error) {
	listed := func(list []string) bool { return slices.Contains(list, "*") || slices.Contains(list, s.Namespace) }
	if listed(r.deny) || !listed(r.allow) {
		return false, nil
	}
	value, annotated := s.annotations["service-sync"]
	if !annotated {
		return r.defaultSync && s.externalName == "", nil
	}
	selected, err := strconv.ParseBool(strings.TrimSpace(value))
	if err != nil {
		return true, invalid("service-sync", "%q is neither true nor false", value)
	}
	return selected, nil
}

func invalid(annotation, format string, args ...any) error {
	return fmt.Errorf("annotation %s%s: %s", annotationPrefix, annotation, fmt.Sprintf(format, args...))
}

func (r *rules) settings(s *service) (settings, error) {
	var out settings
	var nameErr, portErr, tagsErr, metaErr, weightErr error
	t := &out.template
	t.Service, nameErr = r.serviceName(s)
	out.portName, out.portNumber, portErr = servicePort(s)
	t.Tags, tagsErr = r.tags(s)
	t.Meta, metaErr = r.meta(s)
	t.Weights, weightErr = serviceWeights(s)
	return out, errors.Join(nameErr, portErr, tagsErr, metaErr, weightErr)
}

func (r *rules) serviceName(s *service) (string, error) {
	name := r.prefix + s.Name
	if r.namespaceSuffix {
		name += "-" + s.Namespace
	}
	if value, ok := s.annotations["service-name"]; ok {
		name = strings.TrimSpace(value)
	}
	switch {
	case !validServiceName.MatchString(name):
		return "", invalid("service-name", "%q must have 1 to 256 characters, and no spaces, slashes or asterisks", name)
	case strings.EqualFold(name, "consul") || strings.EqualFold(name, markerName):
		return "", invalid("service-name", "the name %q is reserved; set another", name)
	}
	return name, nil
}

func servicePort(s *service) (name string, number int, err error) {
	value, annotated := s.annotations["service-port"]
	value = strings.TrimSpace(value)
	switch {
	case !annotated && len(s.ports) == 0:
		return "", 0, nil
	case !annotated:
		return s.ports[0].name, 0, nil
	case slices.ContainsFunc(s.ports, func(p port) bool { return p.name == value }):
		return value, 0, nil
	}
	n, err := strconv.ParseUint(value, 10, 16)
	if err != nil || n == 0 {
		return "", 0, invalid("service-port", "%q is neither the name of one of the Service's ports nor a number from 1 to 65535", value)
	}
	return "", int(n), nil
}

func (r *rules) tags(s *service) ([]string, error) {
	value := s.annotations["service-tags"]
	if len(value) > maxTagBytes || strings.Contains(value, "\x00") {
		return nil, invalid("service-tags", "must have at most %d bytes, and no NUL", maxTagBytes)
	}
	tags := []string{r.tag}
	for tag := range strings.SplitSeq(strings.ReplaceAll(value, `\,`, "\x00"), ",") {
		tag = strings.TrimSpace(strings.ReplaceAll(tag, "\x00", ","))
		if tag != "" && !slices.Contains(tags, tag) {
			tags = append(tags, tag)
		}
	}
	return tags, nil
}

func (r *rules) meta(s *service) (map[string]string, error) {
	meta := map[string]string{metaSource: "kubernetes", metaNamespace: s.Namespace, metaCluster: r.cluster, metaService: s.Name}
	for _, annotation := range slices.Sorted(maps.Keys(s.annotations)) {
		name, ok := strings.CutPrefix(annotation, "service-meta-")
		switch {
		case !ok:
			continue
		case !validMetaKey.MatchString(name):
			return nil, invalid(annotation, "a metadata key may contain only letters, digits, dashes and underscores")
		case strings.HasPrefix(name, "consul-") || name == metaNamespace || name == metaCluster || name == metaService:
			return nil, invalid(annotation, "the metadata key %q is reserved", name)
		case len(s.annotations[annotation]) > maxMetaValue:
			return nil, invalid(annotation, "the value is longer than %d bytes", maxMetaValue)
		case len(meta) == maxMetaPairs:
			return nil, invalid(annotation, "an instance can have at most %d metadata keys", maxMetaPairs)
		}
		meta[name] = s.annotations[annotation]
	}
	return meta, nil
}

func serviceWeights(s *service) (weights, error) {
	value, annotated := s.annotations["service-weight"]
	if !annotated {
		return weights{Passing: 1, Warning: 1}, nil
	}
	n, err := strconv.Atoi(strings.TrimSpace(value))
	if err != nil || n < 1 || n > maxWeight {
		return weights{}, invalid("service-weight", "%q is not a number from 1 to %d", value, maxWeight)
	}
	return weights{Passing: n, Warning: 1}, nil
}
