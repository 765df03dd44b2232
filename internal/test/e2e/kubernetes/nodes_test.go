//go:build e2e && linux

package kubernetes

import (
	"errors"
	"fmt"
	"path/filepath"
)

type node struct{ name, zone, ip string }

var nodes = []node{{"node-a", "zone-a", "10.245.0.1"}, {"node-b", "zone-b", "10.245.0.2"}, {"node-c", "zone-c", "10.245.0.3"}}

const region = "region-1"

func (c *cluster) createNodes() error {
	capacity := object{"cpu": "64", "memory": "256Gi", "pods": "110"}
	for _, n := range nodes {
		labels := object{
			"kubernetes.io/hostname":        n.name,
			"kubernetes.io/os":              "linux",
			"topology.kubernetes.io/region": region,
			"topology.kubernetes.io/zone":   n.zone,
		}
		status := object{
			"capacity":    capacity,
			"allocatable": capacity,
			"addresses":   []object{{"type": "InternalIP", "address": n.ip}},
			"conditions":  []object{{"type": "Ready", "status": "True"}},
		}
		err := errors.Join(
			c.create("/api/v1/nodes", object{"metadata": object{"name": n.name, "labels": labels}, "status": status}),
			// The API server taints each new node as not ready.
			c.patch("/api/v1/nodes/"+n.name, object{"spec": object{"taints": nil}}),
		)
		if err != nil {
			return err
		}
	}
	return nil
}

// createVolumes stands in for a storage provisioner, with enough volumes for the claims of all tests.
func (c *cluster) createVolumes() error {
	for i := range 51 {
		name := fmt.Sprintf("volume-%d", i)
		err := c.create("/api/v1/persistentvolumes", object{
			"metadata": object{"name": name},
			"spec": object{
				"capacity":    object{"storage": "100Gi"},
				"accessModes": []string{"ReadWriteOnce"},
				"hostPath":    object{"path": filepath.Join(c.dir, "volumes", name)},
			},
		})
		if err != nil {
			return err
		}
	}
	return nil
}
