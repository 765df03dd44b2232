// Package testport reserves loopback ports for tests that need a port number before anything listens on it.
//
// Listening on port 0 and closing the listener is not enough: the kernel may give that port to any other socket. These ports
// are below the ephemeral ranges of Linux (from 32768) and macOS (from 49152). Test processes exclude each other by binding a
// lock port for each reserved port, so the reservations of a killed process need no cleanup.
package testport

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"syscall"
)

// Ports come from [first, first+count). The lock port of port p is UDP port p+count.
const (
	first = 12000
	count = 4000
)

// TB is the part of testing.TB that this package uses.
type TB interface {
	Helper()
	Cleanup(func())
	Fatalf(format string, args ...any)
}

// Acquire returns a port of 127.0.0.1 that is free for TCP and UDP. Nobody else gets it until release is called, so a server can
// restart on it. The caller must keep release: the reservation also ends when release is garbage collected.
func Acquire() (port int, release func(), err error) {
	for i, offset := 0, rand.N(count); i < count; i++ {
		port = first + (offset+i)%count
		if release, err = reserve(port); err == nil {
			return port, release, nil
		}
	}
	return 0, nil, fmt.Errorf("no free port from %d to %d: %w", first, first+count-1, err)
}

// Reserve acquires a port until t ends.
func Reserve(t TB) int {
	t.Helper()
	port, release, err := Acquire()
	if err != nil {
		t.Fatalf("%v", err)
	}
	t.Cleanup(release)
	return port
}

// ReserveN reserves n ports.
func ReserveN(t TB, n int) []int {
	t.Helper()
	ports := make([]int, n)
	for i := range ports {
		ports[i] = Reserve(t)
	}
	return ports
}

// Addr reserves a port and returns it as "127.0.0.1:port".
func Addr(t TB) string {
	t.Helper()
	return fmt.Sprintf("127.0.0.1:%d", Reserve(t))
}

func reserve(port int) (release func(), err error) {
	lock, err := net.ListenUDP("udp4", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1), Port: port + count})
	if err != nil {
		return nil, err
	}
	if err := errors.Join(probe(syscall.SOCK_STREAM, port), probe(syscall.SOCK_DGRAM, port)); err != nil {
		return nil, errors.Join(err, lock.Close())
	}
	return func() { _ = lock.Close() }, nil
}

// probe checks that a port can be bound. It blocks forks meanwhile, because a child process would keep the port bound until
// its exec. Package net is of no use here: on macOS it takes the same lock.
func probe(socketType, port int) error {
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	fd, err := syscall.Socket(syscall.AF_INET, socketType, 0)
	if err != nil {
		return err
	}
	return errors.Join(syscall.Bind(fd, &syscall.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}, Port: port}), syscall.Close(fd))
}
