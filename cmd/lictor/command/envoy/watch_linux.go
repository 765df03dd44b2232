package envoy

import (
	"fmt"

	"golang.org/x/sys/unix"
)

// envoyWatchers is how many inotify instances Envoy takes for a CA file: one for the secret, and one for the file that it names.
const envoyWatchers = 2

// checkWatchable fails if Envoy could not watch a directory. Envoy would then not start.
func checkWatchable(directory string) error {
	for range envoyWatchers {
		fd, err := unix.InotifyInit1(unix.IN_CLOEXEC)
		if err != nil {
			return fmt.Errorf("create an inotify instance (see fs.inotify.max_user_instances): %w", err)
		}
		defer unix.Close(fd) // Envoy holds all of them at once
		if _, err := unix.InotifyAddWatch(fd, directory, unix.IN_MOVED_TO); err != nil {
			return fmt.Errorf("watch its directory (see its permissions and fs.inotify.max_user_watches): %w", err)
		}
	}
	return nil
}
