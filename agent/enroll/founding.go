package enroll

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"lictor/agent/config"
	"lictor/internal/enrollment"
	"lictor/internal/foundation/atrest"
	"lictor/internal/rpc"
)

// snapshotName is the file in which a rebuild's snapshot waits for the agent.
const snapshotName = "rebuild.snap"

func (h *Host) snapshotPath() string {
	return filepath.Join(config.EnrollmentDir(h.dataDir()), snapshotName)
}

// Founding returns the record of lictor cluster create, or nil once the cluster exists.
func (h *Host) Founding() *enrollment.Founding {
	f := new(enrollment.Founding)
	if err := rpc.Decode(h.state.Load().Founding, f); err != nil {
		return nil
	}
	return f
}

// Found prepares an unused data directory, so that the agent's next start creates a cluster.
func (h *Host) Found(f *enrollment.Founding) error {
	r, err := h.foundingRecord(f)
	if err != nil {
		return err
	}
	return h.createFounded(r)
}

func (h *Host) createFounded(r *record) error {
	if err := h.create(r); err != nil {
		return err
	}
	return os.RemoveAll(h.credentialPath())
}

// Rebuild is Found for a cluster that starts from a snapshot archive. It copies the archive, which the agent restores and deletes.
func (h *Host) Rebuild(f *enrollment.Founding, archive io.Reader) error {
	rebuild := *f
	rebuild.Rebuild = true
	r, err := h.foundingRecord(&rebuild)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(config.EnrollmentDir(h.dataDir()), 0o700); err != nil {
		return err
	}
	file, err := os.CreateTemp(config.EnrollmentDir(h.dataDir()), snapshotName) // never follows a link that the agent's user has left
	if err != nil {
		return err
	}
	if err = errors.Join(h.copyEncrypted(file, archive), file.Sync(), file.Close()); err == nil {
		err = os.Rename(file.Name(), h.snapshotPath())
	}
	if err != nil {
		return fmt.Errorf("copy the snapshot: %w", errors.Join(err, os.Remove(file.Name())))
	}
	return h.createFounded(r)
}

func (h *Host) copyEncrypted(to io.Writer, from io.Reader) error {
	keys := h.cfg.Keyring.Keys()
	if _, encrypt := keys.PrimaryID(); !encrypt {
		_, err := io.Copy(to, from)
		return err
	}
	w, err := keys.NewWriter(to, []byte(snapshotName))
	if err != nil {
		return err
	}
	_, err = io.Copy(w, from)
	return errors.Join(err, w.Close())
}

// ReadSnapshot passes the archive of a rebuild to read.
func (h *Host) ReadSnapshot(read func(io.Reader) error) error {
	file, err := os.Open(h.snapshotPath())
	if err != nil {
		return err
	}
	defer file.Close()
	buffered := bufio.NewReader(file)
	header, _ := buffered.Peek(buffered.Size()) // read reports a truncated archive
	if _, encrypted := atrest.StreamKey(header); !encrypted {
		return read(buffered)
	}
	plaintext, err := h.cfg.Keyring.Keys().NewReader(buffered, []byte(snapshotName))
	if err != nil {
		return err
	}
	return read(plaintext)
}

func (h *Host) foundingRecord(f *enrollment.Founding) (*record, error) {
	c := h.cfg.Settings()
	if h.Enrolled() {
		return nil, fmt.Errorf("%s already belongs to a cluster: use an empty data directory", h.dataDir())
	}
	if err := h.refuseUsed(); err != nil {
		return nil, err
	}
	s := &f.Authority.Settings
	if c.Identity() != (config.Identity{Node: f.Node, Server: true, Datacenter: s.Datacenter, Domain: s.Domain}) {
		return nil, fmt.Errorf("the configuration must have server = true, node_name = %q, datacenter = %q and domain = %q", f.Node, s.Datacenter, s.Domain)
	}
	key, csr, err := enrollment.NewKey()
	if err != nil {
		return nil, err
	}
	endpoints := &c.Network.Endpoints
	r := record{OnlyServer: true, Host: &enrollment.Host{Node: f.Node, Role: enrollment.RoleServer, Address: endpoints.Advertise.String()}}
	if f.Federation != nil {
		r.DatacenterToken = f.Federation.JoinTokenID
	}
	resp, err := f.Response(r.Host.Address, csr)
	if err != nil {
		return nil, err
	}
	resp.Servers = []enrollment.ServerAddress{{RPC: endpoints.RPCAdvertise.String(), Gossip: endpoints.SerfAdvertiseLAN.String()}}
	if r.Authority, err = f.Authority.MarshalMsg(nil); err != nil {
		return nil, err
	}
	if r.Founding, err = f.MarshalMsg(nil); err != nil {
		return nil, err
	}
	return r.renewed(resp, key)
}
