#!/usr/bin/python3
"""Register a service, find its peer, follow a configuration key and hold a lock.

Needs py-consul, or Debian's python3-consul2. docs/guides/applications.md explains it.
"""

import inspect
import logging
import os
import signal
import threading
import time
from collections.abc import Callable
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import consul  # type: ignore  # The client has no type annotations.

SERVICE = "hello-python"
PEER = "hello-go"
ADDRESS = os.environ.get("HELLO_ADDRESS") or "127.0.0.1"  # In a cluster, set an address that other hosts can reach.
CONFIG_KEY = "hello/greeting"
LOCK_KEY = "hello/leader"
TIMEOUT = 2  # seconds, for requests other than blocking queries
LOCK_DELAY = 5  # seconds in which nobody can acquire the lock after its holder's session is invalidated
ERRORS = (consul.ConsulException, OSError, ValueError)  # error status, connection error or timeout, truncated JSON

log = logging.getLogger(SERVICE)


class Handler(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        self.send_response(200)
        self.end_headers()
        self.wfile.write(f"{SERVICE}\n".encode())


def connect(timeout: int) -> consul.Consul:
    """Return a client. Both libraries read CONSUL_HTTP_ADDR and CONSUL_HTTP_TOKEN, but not CONSUL_CACERT."""
    verify = os.environ.get("CONSUL_CACERT") or True
    if "connections_timeout" in inspect.signature(consul.Consul).parameters:  # py-consul
        return consul.Consul(verify=verify, connections_timeout=timeout)
    return consul.Consul(verify=verify, timeout=timeout)


def heartbeat(client: consul.Consul, service_id: str, port: int) -> None:
    """Pass the TTL check, or register the service if the agent does not know it."""
    if not client.agent.check.ttl_pass(f"service:{service_id}"):
        check = {"TTL": "10s", "Status": "passing", "DeregisterCriticalServiceAfter": "1m"}
        client.agent.service.register(SERVICE, service_id, address=ADDRESS, port=port, check=check)


def watch(name: str, read: Callable[[consul.Consul, int], tuple[int, str]]) -> None:
    """Repeat a blocking query and log each new result. During an outage the last result stays in effect."""
    client = connect(70)  # one per thread; longer than the wait time and its jitter
    index, last = 0, None
    while True:
        try:
            new_index, value = read(client, index)
        except ERRORS as error:
            log.warning("failed to read %s: %s", name, error)
            index = 0
            time.sleep(1)
            continue
        if value != last:
            log.info("%s: %s", name, value)
            last = value
        index = new_index if new_index >= index else 0  # It can decrease, for example after a snapshot restore.


def read_peers(client: consul.Consul, index: int) -> tuple[int, str]:
    new_index, entries = client.health.service(PEER, passing=True, index=index, wait="1m")
    addresses = [f"{e['Service']['Address'] or e['Node']['Address']}:{e['Service']['Port']}" for e in entries]
    return int(new_index), f"[{' '.join(addresses)}]"


def read_greeting(client: consul.Consul, index: int) -> tuple[int, str]:
    new_index, pair = client.kv.get(CONFIG_KEY, index=index, wait="1m")
    if pair is None:
        return int(new_index), "hello"  # the default
    return int(new_index), (pair["Value"] or b"").decode(errors="replace")


class Lock:
    """Contends for LOCK_KEY."""

    def __init__(self, client: consul.Consul, owner: str) -> None:
        self.client = client
        self.owner = owner
        self.session: str | None = None
        self.held = False

    def poll(self) -> bool:
        """Report whether the servers have just confirmed that we hold the lock. An error counts as losing it."""
        try:
            held = self.contend()
        except ERRORS as error:  # Keep the session: it may outlive an agent restart.
            log.warning("failed to confirm the lock: %s", error)
            held = False
        if held != self.held:
            log.info("lock acquired" if held else "lock lost")
        self.held = held
        return held

    def contend(self) -> bool:
        """Renew or create the session, read the key, and try to acquire it if it is free."""
        if self.session is None:
            self.session = self.client.session.create(name=self.owner, ttl=10, lock_delay=LOCK_DELAY)
        try:
            self.client.session.renew(self.session)
        except consul.NotFound:  # invalidated
            self.session = None
            return False
        _, pair = self.client.kv.get(LOCK_KEY, consistency="consistent")
        if pair and pair.get("Session"):
            return bool(pair["Session"] == self.session)
        return bool(self.client.kv.put(LOCK_KEY, self.owner, acquire=self.session))

    def release(self) -> None:
        """Free the key before destroying the session, so that the next holder need not wait for the lock delay."""
        if self.session is not None:
            self.client.kv.put(LOCK_KEY, None, release=self.session)
            self.client.session.destroy(self.session)


def main() -> None:
    logging.basicConfig(level=logging.INFO, format="%(message)s")
    stop = threading.Event()
    for number in (signal.SIGTERM, signal.SIGINT):
        signal.signal(number, lambda *_: stop.set())
    client = connect(TIMEOUT)
    server = ThreadingHTTPServer((ADDRESS, 0), Handler)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    service_id = f"{SERVICE}-{server.server_port}"

    threading.Thread(target=watch, args=("peers", read_peers), daemon=True).start()
    threading.Thread(target=watch, args=("greeting", read_greeting), daemon=True).start()
    leader = Lock(client, service_id)
    while not stop.is_set():
        try:
            heartbeat(client, service_id, server.server_port)
        except ERRORS as error:
            log.warning("heartbeat failed: %s", error)
        if leader.poll():
            log.info("working")  # Must take less than LOCK_DELAY minus TIMEOUT.
        time.sleep(1)

    try:
        leader.release()
    except ERRORS as error:
        log.warning("failed to release the lock: %s", error)
    try:
        client.agent.service.deregister(service_id)
    except ERRORS as error:
        log.warning("failed to deregister: %s", error)


if __name__ == "__main__":
    main()
