package initialize

import (
	"bytes"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"lictor/cmd/lictor/certfile"
	"lictor/internal/foundation/sys/atomicfile"
)

// An inheritance gives a new agent the operator's files and settings that all agents of its kind share. It names the rest.
type inheritance struct {
	*writer
	staging         string // has the new agent's generated files
	added           agent
	peers           []agent
	copied, omitted []string
}

func (in *inheritance) run() {
	in.peers = slices.DeleteFunc(slices.Clone(in.agents), func(a agent) bool { return a.Server != in.added.Server })
	in.configuration()
	owners := map[string]agent{}
	for _, peer := range slices.Backward(in.peers) {
		in.fail(fs.WalkDir(os.DirFS(in.path(peer.dir)), ".", func(name string, e fs.DirEntry, err error) error {
			if err == nil && !e.IsDir() && name != agentTokensFile && !strings.HasSuffix(name, atomicfile.Temporary) {
				owners[name] = peer
			}
			return err
		}))
	}
	for _, name := range slices.Sorted(maps.Keys(owners)) {
		if !exists(filepath.Join(in.staging, name)) {
			in.report(in.path(owners[name].dir, name), in.copyShared(name))
		}
	}
}

func (in *inheritance) report(subject string, copied bool) {
	if copied {
		in.copied = append(in.copied, subject)
	} else {
		in.omitted = append(in.omitted, subject)
	}
}

// representative reports whether the peers show what their kind shares. A single client agent's files may be its application's.
func (in *inheritance) representative() bool { return in.added.Server || len(in.peers) > 1 }

// hostSpecific reports whether one of the keys has a setting that must not be copied to another host.
func (in *inheritance) hostSpecific(s settings, keys []string) bool {
	identity := regexp.MustCompile(`^(node_(id|name|meta)|locality|bootstrap(_expect)?|await_restore|bind_addr|advertise_addr\w*|serf_[lw]an|` +
		`tagged_addresses|services?|checks?|acl\.tokens\.(agent\w*|initial_management|master))(\.|$)`)
	address := regexp.MustCompile(`(^|\W)` + regexp.QuoteMeta(in.peers[0].Address) + `($|\W)`)
	onlyPeer := len(in.peers) == 1 && in.peers[0].Address != "" // an address that several peers share is not a listener's
	return slices.ContainsFunc(keys, func(key string) bool {
		return identity.MatchString(key) || (onlyPeer && slices.ContainsFunc(s.list(key), address.MatchString))
	})
}

// copyShared copies a file if all peers agree on it, and reports whether they do.
func (in *inheritance) copyShared(name string) bool {
	first := in.path(in.peers[0].dir, name)
	content, err := os.ReadFile(first)
	info, statErr := os.Stat(first)
	if err != nil || statErr != nil || !in.representative() {
		return false
	}
	same := func(file string) bool {
		other, err := os.ReadFile(file)
		return err == nil && bytes.Equal(content, other)
	}
	if isConfiguration(name) {
		s, err := readSettings(first)
		if err != nil || in.hostSpecific(s, s.keys()) {
			return false
		}
		same = func(file string) bool {
			other, err := readSettings(file)
			return err == nil && len(s.differences(other)) == 0
		}
	}
	if slices.ContainsFunc(in.peers, func(peer agent) bool { return !same(in.path(peer.dir, name)) }) {
		return false
	}
	in.file(filepath.Join(in.staging, name), content, info.Mode()&0o700)
	return true
}

// configuration replaces the generated lictor.hcl with that of the peers, if the operator has changed all of theirs alike.
func (in *inheritance) configuration() {
	file := filepath.Join(in.staging, configFile)
	generated, err := readSettings(file)
	in.fail(err)
	var first settings
	var changed []string
	shared := in.representative()
	for i, peer := range in.peers {
		s := in.adapt(peer, generated)
		if i == 0 {
			first = s
		}
		shared = shared && len(first.differences(s)) == 0
		changed = append(changed, generated.differences(s)...)
	}
	if len(changed) == 0 {
		return
	}
	slices.Sort(changed)
	shared = shared && !in.hostSpecific(first, changed)
	in.report(fmt.Sprintf("the changes to %s (%s)", configFile, strings.Join(slices.Compact(changed), ", ")), shared)
	if shared {
		in.file(file, []byte(first.text), certfile.SecretMode)
		in.added.port = in.peers[0].port
	}
}

// adapt returns a peer's lictor.hcl with the identity of the new agent.
func (in *inheritance) adapt(peer agent, generated settings) settings {
	s, err := readSettings(in.path(peer.dir, configFile))
	in.fail(err)
	set := func(key, literal string) {
		s, err = s.with(key, literal)
		in.fail(err)
	}
	for _, key := range []string{"node_name", "bind_addr", "encrypt", "acl.tokens.agent_recovery"} {
		set(key, strconv.Quote(generated.value(key)))
	}
	set("bootstrap_expect", generated.value("bootstrap_expect"))
	listeners := strings.Fields(s.value("client_addr"))
	if i := slices.Index(listeners, peer.Address); i >= 0 && peer.Address != "127.0.0.1" {
		listeners[i] = in.added.Address
		set("client_addr", strconv.Quote(strings.Join(listeners, " ")))
	}
	return s
}
