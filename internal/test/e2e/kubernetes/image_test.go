//go:build e2e && linux

package kubernetes

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"

	"golang.org/x/sys/unix"
)

// These follow dist/Dockerfile, without tini and lictor-discover.
const (
	entryPoint = "/usr/local/bin/docker-entrypoint.sh"
	imageUser  = 65532
)

// clockPath is where a container finds its pod's clock file.
const clockPath = "/clock"

var (
	imageBinary = regexp.MustCompile(`COPY --from=build /src/(bin/lictor|bin/lictor-k8s) (/\S+)`)
	imageLink   = regexp.MustCompile(`ln -s (/\S+) (/\S+)`)
)

// createRoot builds a container's file system: the binaries and links of dist/Dockerfile, the files for name resolution, and the volumes.
// Root owns all but the writable volumes, so the rest is read-only for the container.
func (w *podWorker) createRoot(c container) (string, error) {
	dockerfile, err := os.ReadFile(filepath.Join(repository, "dist/Dockerfile"))
	if err != nil {
		return "", err
	}
	root, err := os.MkdirTemp(w.dir, c.Name)
	if err != nil {
		return "", err
	}
	errs := []error{os.Chmod(root, 0o755), w.writeResolverFiles(root)}
	for _, link := range imageLink.FindAllStringSubmatch(string(dockerfile), -1) {
		errs = append(errs, os.MkdirAll(filepath.Dir(root+link[2]), 0o755), os.Symlink(link[1], root+link[2]))
	}
	for _, dir := range []string{"/consul/config", "/consul/data", "/tmp"} {
		errs = append(errs, os.MkdirAll(root+dir, 0o755))
	}
	mount := func(source, target string) {
		errs = append(errs, w.sandbox.do(func() error { return bindMount(source, root+target) }))
	}
	suffix := imageSuffix(c.Image)
	if w.clockFile != "" {
		suffix = "-skewable"
		mount(w.clockFile, clockPath)
	}
	for _, binary := range imageBinary.FindAllStringSubmatch(string(dockerfile), -1) {
		mount(filepath.Join(repository, binary[1]+suffix), binary[2])
	}
	for _, path := range []string{"/proc", "/dev/null", "/dev/urandom"} {
		mount(path, path)
	}
	for _, m := range c.VolumeMounts {
		mount(filepath.Join(w.volumes[m.Name], m.SubPath), m.MountPath)
	}
	return root, errors.Join(errs...)
}

func (w *podWorker) writeResolverFiles(root string) error {
	namespace := w.pod.Metadata.Namespace
	names := w.hostname()
	if w.pod.Spec.Subdomain != "" {
		names = fmt.Sprintf("%s.%s.%s.svc.cluster.local %[1]s", w.hostname(), w.pod.Spec.Subdomain, namespace)
	}
	hosts := fmt.Sprintf("127.0.0.1 localhost\n%s %s\n", w.sandbox.ip, names)
	resolver := fmt.Sprintf("nameserver %s\nsearch %s.svc.cluster.local svc.cluster.local cluster.local\noptions ndots:5\n", hostIP, namespace)
	return errors.Join(writeFile(root+"/etc/hosts", []byte(hosts), 0o644), writeFile(root+"/etc/resolv.conf", []byte(resolver), 0o644))
}

func writeFile(path string, data []byte, mode os.FileMode) error {
	return errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, data, mode))
}

func bindMount(source, target string) error {
	info, err := os.Stat(source)
	if err != nil {
		return err
	}
	if info.IsDir() {
		err = os.MkdirAll(target, 0o755)
	} else {
		err = writeFile(target, nil, 0o644)
	}
	if err != nil {
		return err
	}
	if err := unix.Mount(source, target, "", unix.MS_BIND, ""); err != nil {
		return fmt.Errorf("mount %s: %w", target, err)
	}
	return nil
}
