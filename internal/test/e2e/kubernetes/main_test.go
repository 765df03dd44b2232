//go:build e2e && linux

package kubernetes

import (
	"errors"
	"flag"
	"fmt"
	"log"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"runtime"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

// dirVariable passes the working directory to the process inside the namespaces.
const dirVariable = "LICTOR_KUBERNETES_TEST_DIR"

var (
	keep = flag.Bool("keep", false, "keep the cluster running after the tests, until interrupted")

	// repository is the absolute path of the checkout.
	repository string
	// kube is the cluster that all tests share, each in its own Kubernetes namespace.
	kube *cluster
)

func TestMain(m *testing.M) {
	flag.Parse()
	// Pods and the parent-death signal are bound to threads. Keep other goroutines off this one.
	runtime.LockOSThread()
	run := runInNamespaces
	if os.Getpid() == 1 && os.Getenv(dirVariable) != "" {
		run = func() error { return runTests(m) }
	}
	if err := run(); err != nil {
		log.Fatal(err)
	}
}

// runInNamespaces runs this program again as process 1 of new namespaces. When that process ends, the kernel kills all others there.
func runInNamespaces() error {
	if os.Getuid() != 0 {
		return errors.New("this test needs root, to create namespaces and to run pods as their own users")
	}
	dir, err := os.MkdirTemp("", "lictor-kubernetes-")
	if err != nil {
		return err
	}
	defer os.Remove(dir)
	// The child also receives Ctrl+C. Outlive it to remove the directory.
	signal.Notify(make(chan os.Signal, 1), os.Interrupt)

	cmd := exec.Command("/proc/self/exe", os.Args[1:]...)
	cmd.Env = append(os.Environ(), dirVariable+"="+dir)
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: unix.CLONE_NEWPID | unix.CLONE_NEWNET | unix.CLONE_NEWNS, Pdeathsig: syscall.SIGKILL}
	return cmd.Run()
}

func runTests(m *testing.M) error {
	dir := os.Getenv(dirVariable)
	outerPID, err := os.Readlink("/proc/self")
	if err != nil {
		return err
	}
	repository, err = filepath.Abs("../../../..")
	if err != nil {
		return err
	}
	if err := unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, ""); err != nil {
		return fmt.Errorf("make the mounts private: %w", err)
	}
	if err := errors.Join(unix.Mount("proc", "/proc", "proc", 0, ""), unix.Mount("tmpfs", dir, "tmpfs", 0, "mode=755")); err != nil {
		return fmt.Errorf("mount /proc and %s: %w", dir, err)
	}
	kube, err = startCluster(dir)
	if err != nil {
		return fmt.Errorf("start the cluster: %w\n%s", err, tailLogs(dir, "system_"))
	}

	status := m.Run()
	if *keep {
		fmt.Printf("The cluster is running. Press Ctrl+C to remove it. To enter it:\n  nsenter -t %s -n -m -p env -C %s KUBECONFIG=%s PATH=%q bash\n",
			outerPID, dir, kube.kubeconfig(), os.Getenv("PATH"))
		interrupt := make(chan os.Signal, 1)
		signal.Notify(interrupt, os.Interrupt)
		<-interrupt
	}
	if status != 0 {
		return errors.New("tests failed")
	}
	return nil
}
