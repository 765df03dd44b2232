package winservice

import (
	"cmp"
	"fmt"

	"golang.org/x/sys/windows"
)

var stateNames = map[uint32]string{
	windows.SERVICE_STOPPED:          "stopped",
	windows.SERVICE_START_PENDING:    "starting",
	windows.SERVICE_STOP_PENDING:     "stopping",
	windows.SERVICE_RUNNING:          "running",
	windows.SERVICE_CONTINUE_PENDING: "resuming",
	windows.SERVICE_PAUSE_PENDING:    "pausing",
	windows.SERVICE_PAUSED:           "paused",
}

// State returns the state of a service, such as "stopped". Unlike package svc/mgr, it needs no administrator rights.
func State(name string) (state string, running bool, err error) {
	wide, err := windows.UTF16PtrFromString(name)
	if err != nil {
		return "", false, fmt.Errorf("service name %q: %w", name, err)
	}
	manager, err := windows.OpenSCManager(nil, nil, windows.SC_MANAGER_CONNECT)
	if err != nil {
		return "", false, fmt.Errorf("connect to the service control manager: %w", err)
	}
	defer windows.CloseServiceHandle(manager)
	service, err := windows.OpenService(manager, wide, windows.SERVICE_QUERY_STATUS)
	if err != nil {
		return "", false, fmt.Errorf("open service %q: %w", name, err)
	}
	defer windows.CloseServiceHandle(service)
	var status windows.SERVICE_STATUS
	if err := windows.QueryServiceStatus(service, &status); err != nil {
		return "", false, fmt.Errorf("query service %q: %w", name, err)
	}
	return cmp.Or(stateNames[status.CurrentState], "unknown"), status.CurrentState == windows.SERVICE_RUNNING, nil
}
