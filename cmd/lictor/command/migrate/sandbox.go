package migrate

import (
	"fmt"
	"io"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
)

// A sandboxLimit is a restriction of dist/lictor.service. It completes the sentence "The packaged systemd unit ...".
type sandboxLimit struct{ effect, remedy string }

const editUnit = "If Lictor runs under that unit, run systemctl edit lictor and add "

var (
	limitReadOnly = sandboxLimit{"makes these directories read-only",
		editUnit + "each to ReadWritePaths=. They must exist, so use RuntimeDirectory= for one in /run."}
	limitHome     = sandboxLimit{"hides /home, /root and /run/user", editUnit + "ProtectHome=no."}
	limitTmp      = sandboxLimit{"replaces /tmp and /var/tmp with empty directories", editUnit + "PrivateTmp=no."}
	limitDevices  = sandboxLimit{"hides devices", editUnit + "PrivateDevices=no."}
	limitRelative = sandboxLimit{"resolves relative paths against /", editUnit + "Consul's WorkingDirectory=, or use absolute paths."}
	limitPing     = sandboxLimit{"denies raw sockets", editUnit + "CapabilityBoundingSet=CAP_NET_RAW and AmbientCapabilities=CAP_NET_RAW."}
	limitJIT      = sandboxLimit{"stops just-in-time compilers", editUnit + "MemoryDenyWriteExecute=no."}
	limitSetuid   = sandboxLimit{"keeps commands from gaining privileges",
		"Make them work without privileges, or run Lictor from a copy of Consul's unit."}
	limitCommands = sandboxLimit{"also applies to these commands and to the programs that they start",
		"If Lictor runs under that unit, try them in staging. See docs/operations/migrating.md#the-units-sandbox."}
)

var (
	writableDirs = []string{"/var/lib/lictor", "/var/log/lictor", "/run/lictor", "/var/run/lictor", "/var/backups/lictor", "/dev/shm"}
	hiddenDirs   = map[string]sandboxLimit{
		"/home": limitHome, "/root": limitHome, "/run/user": limitHome, "/tmp": limitTmp, "/var/tmp": limitTmp, "/dev": limitDevices,
	}
	// visibleDevices remain with PrivateDevices. Shells implement /dev/tcp and /dev/udp themselves.
	visibleDevices = []string{"/dev/null", "/dev/zero", "/dev/full", "/dev/random", "/dev/urandom", "/dev/tty", "/dev/stdin", "/dev/stdout",
		"/dev/stderr", "/dev/fd", "/dev/shm", "/dev/log", "/dev/tcp", "/dev/udp"}
	limitedPrograms = map[string]sandboxLimit{
		"sudo": limitSetuid, "su": limitSetuid, "doas": limitSetuid, "pkexec": limitSetuid,
		"ping": limitPing, "ping6": limitPing, "fping": limitPing, "check_ping": limitPing, "check_icmp": limitPing,
		"node": limitJIT, "nodejs": limitJIT, "java": limitJIT,
	}
)

// maxScriptBytes is how much of a script is searched for limited programs and paths.
const maxScriptBytes = 64 << 10

// A sandbox collects an agent's paths and commands that the packaged unit may block. It executes nothing.
type sandbox struct {
	local bool // the agent runs on this host, so links and scripts can be read
	found map[sandboxLimit][]string
}

func (s *sandbox) add(limit sandboxLimit, subject string) {
	if s.found == nil {
		s.found = map[sandboxLimit][]string{}
	}
	if !slices.Contains(s.found[limit], subject) {
		s.found[limit] = append(s.found[limit], subject)
	}
}

// report issues one warning for each limit.
func (s *sandbox) report(warn func(problem, remedy string)) {
	for _, limit := range slices.SortedFunc(maps.Keys(s.found), func(a, b sandboxLimit) int { return strings.Compare(a.effect, b.effect) }) {
		warn(fmt.Sprintf("The packaged systemd unit %s: %s.", limit.effect, strings.Join(s.found[limit], ", ")), limit.remedy)
	}
}

func isInside(name string, dirs ...string) bool {
	return slices.ContainsFunc(dirs, func(dir string) bool { return strings.HasPrefix(path.Clean(name)+"/", dir+"/") })
}

// resolve follows the links in a path, if it can.
func (s *sandbox) resolve(name string) string {
	if s.local && path.IsAbs(name) {
		if target, err := filepath.EvalSymlinks(name); err == nil {
			return filepath.ToSlash(target)
		}
	}
	return name
}

// read records paths that the agent opens. Empty ones are ignored.
func (s *sandbox) read(setting string, names ...string) {
	for _, name := range names {
		subject := fmt.Sprintf("%s (%s)", name, setting)
		if name != "" && !path.IsAbs(name) {
			s.add(limitRelative, subject)
		}
		for dir, limit := range hiddenDirs {
			if !isInside(name, visibleDevices...) && (isInside(name, dir) || isInside(s.resolve(name), dir)) {
				s.add(limit, subject)
			}
		}
	}
}

// writeDir records a directory in which the agent creates files.
func (s *sandbox) writeDir(setting, dir string) {
	if s.read(setting, dir); dir != "" && !isInside(s.resolve(dir), writableDirs...) {
		s.add(limitReadOnly, fmt.Sprintf("%s (%s)", dir, setting))
	}
}

// writeFile records a file or socket that the agent creates. A name that ends with a slash is a directory.
func (s *sandbox) writeFile(setting, name string) {
	if name != "" && !isInside(name, visibleDevices...) {
		s.writeDir(setting, path.Dir(name))
	}
}

// run records a command. It reports only the words that a limit applies to, because the others may be secrets.
func (s *sandbox) run(owner string, args []string) {
	if len(args) == 0 {
		return
	}
	s.add(limitCommands, owner)
	if strings.Contains(args[0], "/") && !strings.ContainsAny(args[0], " \t\n") {
		s.read(owner, args[0])
	}
	for _, word := range s.scan(owner, strings.Join(args, " ")) {
		if s.local && path.IsAbs(word) {
			s.inspect(owner, word)
		}
	}
}

// scan records the limited programs and paths in shell text, and returns its words.
func (s *sandbox) scan(owner, text string) []string {
	words := strings.FieldsFunc(text, func(r rune) bool { return strings.ContainsRune(" \t\r\n;&|<>()`'\"=", r) })
	for _, word := range words {
		if limit, ok := limitedPrograms[path.Base(word)]; ok && (!strings.Contains(word, "/") || path.IsAbs(word)) {
			s.add(limit, fmt.Sprintf("%s (%s)", path.Base(word), owner))
		}
		if path.IsAbs(word) {
			s.read(owner, word)
		}
	}
	return words
}

// inspect looks at a file that a command names, in case it is a setuid program or a script.
func (s *sandbox) inspect(owner, name string) {
	info, err := os.Stat(name)
	if err != nil || !info.Mode().IsRegular() {
		return
	}
	if _, known := limitedPrograms[path.Base(name)]; !known && info.Mode()&(os.ModeSetuid|os.ModeSetgid) != 0 {
		s.add(limitSetuid, fmt.Sprintf("%s (%s)", name, owner))
	}
	if info.Size() == 0 { // also the files of /proc, some of which block
		return
	}
	file, err := os.Open(name)
	if err != nil {
		return
	}
	defer file.Close()
	content, _ := io.ReadAll(io.LimitReader(file, maxScriptBytes)) // a part is better than nothing
	script, ok := strings.CutPrefix(string(content), "#!")
	if !ok {
		return
	}
	for line := range strings.Lines(script) {
		if !strings.HasPrefix(strings.TrimSpace(line), "#") {
			s.scan(owner, line)
		}
	}
}
