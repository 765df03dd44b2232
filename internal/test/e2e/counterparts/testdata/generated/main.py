"""Does an application's usual tasks with a client from openapi-python-client, and prints the results, as main.go does."""

import base64
import io
import os
import time
from concurrent.futures import ThreadPoolExecutor

from lictor_client import AuthenticatedClient, models
from lictor_client.api.acl_tokens_policies_and_roles import get_acl_token_by_accessor, put_acl_token_by_accessor
from lictor_client.api.agent_services_and_checks import put_agent_service_register
from lictor_client.api.catalog import get_catalog_node_services_by_node, put_catalog_register
from lictor_client.api.config_entries import get_config_by_kind, put_config
from lictor_client.api.health import get_health_service_by_service
from lictor_client.api.keyvalue_store import get_kv_by_key, put_kv_by_key
from lictor_client.api.sessions import get_session_info_by_id, put_session_create
from lictor_client.api.status_and_snapshots import get_snapshot, put_snapshot
from lictor_client.types import File

client = AuthenticatedClient("http://127.0.0.1:8500", token=os.environ["CONSUL_HTTP_TOKEN"])


def call(operation, *args, **kwargs):
    """Returns the decoded response. The client itself returns the message of an error as a string."""
    response = operation.sync_detailed(*args, client=client, **kwargs)
    if response.status_code != 200:
        raise RuntimeError(f"{operation.__name__}: {response.status_code}: {response.content!r}")
    return response.parsed


def show(*values):
    print(*(str(v).lower() if isinstance(v, bool) else v for v in values))


def put(key, value, **kwargs):
    return call(put_kv_by_key, key, body=File(io.BytesIO(value)), **kwargs)


def get(key, **kwargs):
    return call(get_kv_by_key, key, **kwargs)[0]


def register_and_discover():
    check = models.CatalogCheckDefinition(ttl="10m", status="passing")
    call(put_agent_service_register, body=models.CatalogServiceDefinition(name="hello", address="10.0.0.1", port=8080, check=check))
    while not (found := call(get_health_service_by_service, "hello", passing=models.GetHealthServiceByServicePassing.TRUE)):
        time.sleep(0.1)
    show("discovered", found[0].service.address, found[0].service.port)


def write_and_watch():
    show("wrote", put("hello/greeting", b"\x00\xffhello"))
    entry = get("hello/greeting")
    show("read", base64.b64decode(entry.value).hex())
    with ThreadPoolExecutor() as pool:
        watch = pool.submit(get, "hello/greeting", index=entry.modify_index, wait="1m")
        time.sleep(0.5)  # a query that does not block returns the old value meanwhile
        put("hello/greeting", b"ahoy")
        show("watched", base64.b64decode(watch.result().value).decode())


def lock():
    holder, rival = (call(put_session_create, body=models.SessionRequest(ttl="10m")).id for _ in range(2))
    show("lock delay", call(get_session_info_by_id, holder)[0].lock_delay)
    flags = 0x2DDCCBC058A50C18  # marks a lock for Consul's client
    show("acquired", put("hello/leader", b"holder", acquire=holder, flags=flags), put("hello/leader", b"rival", acquire=rival, flags=flags))
    entry = get("hello/leader")
    show("held", entry.session == holder, entry.flags)
    show("released", put("hello/leader", b"holder", release=holder, flags=flags))


def save_and_restore():
    snapshot = call(get_snapshot)
    put("hello/greeting", b"after the snapshot")
    call(put_snapshot, body=snapshot)
    show("restored", base64.b64decode(get("hello/greeting").value).decode())


def write_back():
    node = call(get_catalog_node_services_by_node, "external")
    for service in node.services:
        request = models.CatalogRegister(node=node.node.node, skip_node_update=True, service=service)
        show("service", service.id, call(put_catalog_register, body=request))
    token = call(get_acl_token_by_accessor, os.environ["ACCESSOR"])
    written = call(put_acl_token_by_accessor, token.accessor_id, body=models.PutAclTokenByAccessorBody.from_dict(token.to_dict()))
    show("token", written.description)
    for kind in os.environ["KINDS"].split():
        for entry in call(get_config_by_kind, kind):
            show(kind, "is read-only" if kind == "bound-api-gateway" else call(put_config, body=entry))


register_and_discover()
write_and_watch()
lock()
save_and_restore()
write_back()
