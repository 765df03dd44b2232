//go:build e2e && linux

package kubernetes

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"time"
)

// files holds the contents of a volume by relative path.
type files = map[string][]byte

// createVolumes returns the directory of each volume. Only updateSecretFiles changes the files later.
func (w *podWorker) createVolumes() (map[string]string, error) {
	dirs := map[string]string{}
	for _, v := range w.pod.Spec.Volumes {
		dir, err := w.createVolume(v)
		if err != nil {
			return nil, fmt.Errorf("volume %s: %w", v.Name, err)
		}
		dirs[v.Name] = dir
	}
	return dirs, os.MkdirAll(w.dir, 0o755)
}

func (w *podWorker) createVolume(v volume) (string, error) {
	dir := filepath.Join(w.dir, "volumes", v.Name)
	switch {
	case v.EmptyDir != nil:
		return dir, w.createDirectory(dir, 0o777)
	case v.HostPath != nil: // fsGroup does not apply
		dir = filepath.Join(kube.dir, "nodes", w.pod.Spec.NodeName, v.HostPath.Path)
		return dir, os.MkdirAll(dir, 0o755)
	case v.PersistentVolumeClaim != nil:
		return w.openClaim(v.PersistentVolumeClaim.ClaimName)
	case v.ConfigMap != nil:
		return dir, w.project(dir, v.ConfigMap.DefaultMode, projection{ConfigMap: v.ConfigMap})
	case v.Secret != nil:
		return dir, w.project(dir, v.Secret.DefaultMode, projection{Secret: v.Secret})
	case v.Projected != nil:
		return dir, w.project(dir, v.Projected.DefaultMode, v.Projected.Sources...)
	}
	return "", errors.New("the stand-in does not support this kind of volume")
}

func (w *podWorker) createDirectory(dir string, mode os.FileMode) error {
	return errors.Join(os.MkdirAll(dir, 0o755), os.Chown(dir, 0, int(w.pod.Spec.SecurityContext.FSGroup)), os.Chmod(dir, mode))
}

// openClaim returns the directory of a claim's volume, which only the pod's fsGroup can write.
func (w *podWorker) openClaim(name string) (string, error) {
	var claim struct{ Spec struct{ VolumeName string } }
	if err := w.api.get(corePath(w.pod.Metadata.Namespace, "persistentvolumeclaims/"+name), &claim); err != nil {
		return "", err
	}
	var volume struct {
		Spec struct{ HostPath struct{ Path string } }
	}
	if err := w.api.get("/api/v1/persistentvolumes/"+claim.Spec.VolumeName, &volume); err != nil {
		return "", err
	}
	return volume.Spec.HostPath.Path, w.createDirectory(volume.Spec.HostPath.Path, 0o775|os.ModeSetgid)
}

func (w *podWorker) project(dir string, mode uint32, sources ...projection) error {
	contents := files{}
	for _, source := range sources {
		part, err := w.readProjection(source)
		if err != nil {
			return err
		}
		maps.Copy(contents, part)
	}
	if w.pod.Spec.SecurityContext.FSGroup != 0 {
		mode |= 0o440
	}
	errs := []error{w.createDirectory(dir, 0o755|os.ModeSetgid)}
	for path, data := range contents {
		errs = append(errs, writeFile(filepath.Join(dir, path), data, os.FileMode(mode)))
	}
	return errors.Join(errs...)
}

// updateSecretFiles copies changes of Secrets to the pod's volumes until ctx ends, as the kubelet does. It adds and removes no file.
func (w *podWorker) updateSecretFiles(ctx context.Context) {
	for ; ctx.Err() == nil; sleep(ctx, time.Second) {
		for _, v := range w.pod.Spec.Volumes {
			sources := []projection{{Secret: v.Secret}}
			if v.Projected != nil {
				sources = v.Projected.Sources
			}
			for _, source := range sources {
				if source.Secret == nil {
					continue
				}
				contents, err := w.readProjection(source)
				for path, data := range contents {
					err = errors.Join(err, replaceFile(filepath.Join(w.volumes[v.Name], path), data))
				}
				if err != nil {
					w.logf("failed to update volume %s: %v", v.Name, err)
				}
			}
		}
	}
}

// replaceFile gives a file other contents, and leaves the old ones to a mount with subPath.
func replaceFile(path string, data []byte) error {
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	if old, err := os.ReadFile(path); err != nil || bytes.Equal(old, data) {
		return err
	}
	if err := os.WriteFile(path+".new", data, info.Mode()); err != nil {
		return err
	}
	return os.Rename(path+".new", path)
}

func (w *podWorker) readProjection(source projection) (files, error) {
	switch {
	case source.ConfigMap != nil:
		return selectKeys(*source.ConfigMap, w.readConfigMap)
	case source.Secret != nil:
		return selectKeys(*source.Secret, w.readSecret)
	case source.ServiceAccountToken != nil:
		token, err := w.requestToken()
		return files{source.ServiceAccountToken.Path: []byte(token)}, err
	case source.DownwardAPI != nil:
		contents := files{}
		for _, item := range source.DownwardAPI.Items {
			value, err := w.field(item.FieldRef.FieldPath)
			if err != nil {
				return nil, err
			}
			contents[item.Path] = []byte(value)
		}
		return contents, nil
	}
	return nil, errors.New("the stand-in does not support this kind of projection")
}

func selectKeys(source keySource, read func(name string) (files, error)) (files, error) {
	name := cmp.Or(source.Name, source.SecretName)
	all, err := read(name)
	if source.Optional && hasStatus(err, http.StatusNotFound) {
		return nil, nil
	}
	if err != nil || len(source.Items) == 0 {
		return all, err
	}
	selected := files{}
	for _, item := range source.Items {
		data, ok := all[item.Key]
		if ok {
			selected[item.Path] = data
		} else if !source.Optional {
			return nil, fmt.Errorf("%s has no key %s", name, item.Key)
		}
	}
	return selected, nil
}

func (w *podWorker) readSecret(name string) (files, error) {
	var s secret
	err := w.api.get(corePath(w.pod.Metadata.Namespace, "secrets/"+name), &s)
	return s.Data, err
}

func (w *podWorker) readConfigMap(name string) (files, error) {
	var configMap struct{ Data map[string]string }
	err := w.api.get(corePath(w.pod.Metadata.Namespace, "configmaps/"+name), &configMap)
	contents := files{}
	for key, text := range configMap.Data {
		contents[key] = []byte(text)
	}
	return contents, err
}

// requestToken returns a service account token that is bound to the pod, and lasts a day because nothing renews it.
func (w *podWorker) requestToken() (string, error) {
	meta := w.pod.Metadata
	request := object{"spec": object{
		"expirationSeconds": 24 * 60 * 60,
		"boundObjectRef":    object{"apiVersion": "v1", "kind": "Pod", "name": meta.Name, "uid": meta.UID},
	}}
	var response struct{ Status struct{ Token string } }
	err := w.api.do(http.MethodPost, corePath(meta.Namespace, "serviceaccounts/"+w.pod.Spec.ServiceAccountName+"/token"), request, &response)
	return response.Status.Token, err
}
