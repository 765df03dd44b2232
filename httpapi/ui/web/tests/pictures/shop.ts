// Example data for the pictures: a web shop on six nodes.
import type { Agent } from '../support/agent';

export const services = [
  { name: 'storefront', port: 8080, nodes: [1, 2, 3], upstreams: ['checkout', 'search'] },
  { name: 'mobile-api', port: 8081, nodes: [1, 2], upstreams: ['checkout', 'search'] },
  { name: 'checkout', port: 8082, nodes: [3, 4, 5], upstreams: ['payments', 'inventory', 'mailer'] },
  { name: 'payments', port: 8083, nodes: [2, 4, 5, 6], upstreams: [] },
  { name: 'inventory', port: 8084, nodes: [1, 6], upstreams: [] },
  { name: 'search', port: 8085, nodes: [3, 6], upstreams: ['inventory'] },
  { name: 'mailer', port: 8086, nodes: [5], upstreams: [] },
];

const refused = (host: number) => `dial tcp 10.0.1.${10 + host}:8083: connect: connection refused`;

const incidents = [
  { minutesAgo: 1080, service: 'payments', host: 5, status: 'warning', output: '429 Too Many Requests' },
  { minutesAgo: 930, service: 'payments', host: 5, status: 'passing', output: '200 OK' },
  { minutesAgo: 420, service: 'payments', host: 4, status: 'critical', output: refused(4) },
  { minutesAgo: 350, service: 'payments', host: 4, status: 'passing', output: '200 OK' },
  { minutesAgo: 42, service: 'payments', host: 4, status: 'critical', output: refused(4) },
  { minutesAgo: 12, service: 'search', host: 6, status: 'warning', output: '429 Too Many Requests' },
];

const node = (host: number) => ({ Node: `app-${host}`, Address: `10.0.1.${10 + host}` });
const check = (ServiceID: string, Status: string, Output: string) => ({
  CheckID: `service:${ServiceID}`,
  Name: 'HTTP /healthz',
  ServiceID,
  Status,
  Output,
});

/** Registers the services with their sidecars and intentions. */
export async function registerServices(agent: Agent) {
  for (const { name, port, nodes, upstreams } of services) {
    const Upstreams = upstreams.map((DestinationName, i) => ({ DestinationName, LocalBindPort: 9000 + i }));
    const Proxy = { DestinationServiceName: name, DestinationServiceID: name, Upstreams };
    for (const host of nodes) {
      await agent.api('PUT', '/v1/catalog/register', {
        ...node(host),
        Service: { Service: name, Port: port, Tags: [host === 6 ? 'canary' : 'stable'] },
        Check: check(name, 'passing', '200 OK'),
      });
      await agent.api('PUT', '/v1/catalog/register', {
        ...node(host),
        Service: { Service: `${name}-sidecar-proxy`, Kind: 'connect-proxy', Port: port + 13_000, Proxy },
      });
    }
  }
  await writeIntentions(agent);
}

/** Allows every upstream but the mailer. */
export async function writeIntentions(agent: Agent) {
  for (const { name } of services) {
    const Sources = services.filter((s) => s.upstreams.includes(name)).map((s) => ({ Name: s.name, Action: 'allow' }));
    if (Sources.length > 0 && name !== 'mailer') {
      await agent.api('PUT', '/v1/config', { Kind: 'service-intentions', Name: name, Sources });
    }
  }
}

/** Makes checks fail and recover. Returns the age in minutes that each of these events should show, by Raft index. */
export async function playIncidents(agent: Agent) {
  const ages = new Map<number, number>();
  for (const { minutesAgo, service, host, status, output } of incidents) {
    await agent.api('PUT', '/v1/catalog/register', { ...node(host), Check: check(service, status, output) });
    const events = await agent.api<{ Index: number }[]>('GET', `/v1/health/history?service=${service}&limit=1&consistent`);
    ages.set(events[0]!.Index, minutesAgo);
  }
  return ages;
}

/** Creates a token with this description and these rules, and returns its secret. */
export async function createToken(agent: Agent, Description: string, Rules: string) {
  await agent.api('PUT', '/v1/acl/policy', { Name: Description, Rules });
  const token = await agent.api<{ SecretID: string }>('PUT', '/v1/acl/token', { Description, Policies: [{ Name: Description }] });
  return token.SecretID;
}

async function send(agent: Agent, token: string, method: string, path: string, body?: string) {
  const response = await fetch(agent.url + path, { method, body, headers: { 'X-Consul-Token': token } });
  const text = await response.text();
  if (!response.ok) throw new Error(`${method} ${path}: ${response.status} ${text}`);
}

/** Writes three revisions of config/checkout/app.yaml. */
export async function writeConfig(agent: Agent) {
  await agent.api('PUT', '/v1/kv-history/settings/config/', {});
  const token = await createToken(agent, 'deploy-pipeline', 'key_prefix "config/" { policy = "write" }');
  for (const [note, timeout, pool] of [
    ['First release', '5s', 20],
    ['Larger pool for the sale', '5s', 50],
    ['Fail faster', '500ms', 50],
  ] as const) {
    const value = `payments:\n  timeout: ${timeout}\n  retries: 2\ndatabase:\n  pool_size: ${pool}\n`;
    await send(agent, token, 'PUT', `/v1/kv/config/checkout/app.yaml?note=${encodeURIComponent(note)}`, value);
  }
}

/** Sends the requests of three applications, one of them busy, until `signal` aborts. */
export async function sendTraffic(agent: Agent, signal: AbortSignal) {
  const reader = 'service_prefix "" { policy = "read" }\nnode_prefix "" { policy = "read" }\nkey_prefix "" { policy = "read" }';
  const storefront = await createToken(agent, 'storefront', reader);
  const checkout = await createToken(agent, 'checkout', reader);
  const importer = await createToken(agent, 'price-importer', 'key_prefix "prices/" { policy = "write" }');
  for (let round = 0; !signal.aborted; round++) {
    await send(agent, storefront, 'GET', '/v1/health/service/search?passing');
    await send(agent, storefront, 'GET', '/v1/health/service/checkout?passing');
    await send(agent, checkout, 'GET', '/v1/kv/config/checkout/app.yaml');
    for (let i = 0; i < 10; i++) await send(agent, importer, 'PUT', `/v1/kv/prices/sku-${i}`, String(round));
    await new Promise((resolve) => setTimeout(resolve, 400));
  }
}
