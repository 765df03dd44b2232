import { join } from 'node:path';
import { sections, type SectionName } from '../src/app/sections';
import { Agent } from './support/agent';
import { expect, test } from './support/fixtures';
import { putKeys } from './support/kv';

// Names as Nomad, EC2 and generated ACL objects have them. Only a hyphen is a place at which a browser breaks a line.
const instance = '_nomad-task-7c1f2a9e-53b4-8d06-e1a7-94bc0f3d62e8-group_checkout_worker';
const node = 'ip-10-142-237-118.ap-southeast-2.compute.internal';
const service = 'checkout_payments_reconciliation_v2';
const long = 'team_payments_production_'.repeat(4);

let agent: Agent;
const ids = { policy: '', role: '', token: '', query: '' };

async function create(method: string, path: string, body: object) {
  const { ID, AccessorID } = await agent.api<{ ID: string; AccessorID?: string }>(method, path, body);
  return AccessorID ?? ID;
}

async function registerServices() {
  const host = { Node: node, Address: '10.142.237.118' };
  const Check = {
    CheckID: `_nomad-check-${'5d41402abc'.repeat(4)}`,
    Name: `service: "${service}" check`,
    ServiceID: instance,
    Status: 'critical',
    Output: 'Get "http://10.142.237.118:28412/health": dial tcp 10.142.237.118:28412: connect: connection refused',
  };
  const Proxy = { DestinationServiceName: service, Upstreams: [{ DestinationName: `${service}_db`, LocalBindPort: 9000 }] };
  const sidecar = { Kind: 'connect-proxy', Service: `${service}-sidecar-proxy`, ID: `${instance}-sidecar-proxy`, Port: 1, Proxy };
  const Service = { Service: service, ID: instance, Port: 28412, Tags: [`traefik.http.routers.${service}.entrypoints=https`] };
  await agent.api('PUT', '/v1/catalog/register', { ...host, Service, Check });
  await agent.api('PUT', '/v1/catalog/register', { ...host, Service: sidecar });
  await agent.api('PUT', '/v1/catalog/register', { ...host, Service: { Service: `${service}_db`, ID: `${instance}2` } });
  await agent.api('PUT', `/v1/catalog/maintenance/${node}?service=${instance}2&enable=true&reason=Upgrade`);
  await agent.api('PUT', '/v1/session/create', { Node: node, Name: long, NodeChecks: [] });
}

test.beforeAll(async () => {
  const server = { server: true, bootstrap: true, peering: { enabled: true }, connect: { enabled: true } };
  agent = await Agent.start(node.replace('118', '119'), server);
  await agent.waitForNodes(1);
  await registerServices();
  ids.policy = await create('PUT', '/v1/acl/policy', { Name: long });
  ids.role = await create('PUT', '/v1/acl/role', { Name: long, Policies: [{ ID: ids.policy }] });
  ids.token = await create('PUT', '/v1/acl/token', {
    Description: long,
    Policies: [{ ID: ids.policy }],
    Roles: [{ ID: ids.role }],
  });
  ids.query = await create('POST', '/v1/query', { Name: long, Service: { Service: service } });
  await agent.api('PUT', '/v1/config', {
    Kind: 'service-intentions',
    Name: service,
    Sources: [{ Name: `${service}_db`, Action: 'deny', Description: long }],
  });
  await agent.api('POST', '/v1/peering/token', { PeerName: 'productionapsoutheast2paymentscluster' });
  await agent.api('PUT', `/v1/operator/quota/${service}`, { KeyPrefix: `${long}/`, MaxKeys: 10 });
  await agent.api('PUT', `/v1/kv-history/settings/${long}/`, {});
  await putKeys(agent, { [`${long}/${instance}`]: '', [`${long}/${long}`]: '' });
  await agent.api('DELETE', `/v1/kv/${long}/${long}`);
});
test.afterAll(() => agent.stop());

const below = (base: string, ...tabs: string[]) => [base, ...tabs.map((tab) => `${base}/${tab}`)];

/** The pages of each section. */
const pages = (): Record<SectionName, string[]> => ({
  overview: [''],
  services: [
    '',
    ...below(service, 'topology', 'routing', 'proxies', 'upstreams', 'history', 'tags'),
    `${service}/instances/${node}/${instance}`,
  ],
  nodes: ['', ...below(node, 'service-instances', 'lock-sessions', 'history')],
  kv: ['', `${long}/`, `${long}/?history`, `${long}/${instance}/edit`, `${long}/${instance}/edit?history`],
  intentions: ['', `default:${service}_db:default:${service}`],
  config: ['', `service-intentions/${service}`],
  queries: ['', ids.query],
  peers: ['', 'productionapsoutheast2paymentscluster'],
  top: [''],
  quotas: [''],
  acls: [...below('tokens', ids.token), ...below('policies', ids.policy), ...below('roles', ids.role)],
});

/** Runs in the browser. It describes what scrolls sideways or reaches into the next column. */
const findOverflows = () =>
  [document.documentElement, ...document.querySelectorAll('main :is(.table, td, .card)')]
    .filter((element) => element.scrollWidth > element.clientWidth + 1)
    .map((element) => `${element.tagName} by ${element.scrollWidth - element.clientWidth}: ${element.textContent.slice(0, 60)}`);

for (const { name } of sections) {
  test(`long names fit the pages of ${name}`, async ({ page, open }) => {
    for (const [i, path] of pages()[name].entries()) {
      await open(`${agent.url}/ui/dc1/${name}${path && `/${path}`}`);
      await expect(page.getByRole('heading', { level: 1 })).toBeVisible();
      await expect(page.locator('[aria-busy=true]')).toHaveCount(0);
      await expect(page.getByRole('alert')).toHaveCount(0);
      for (const width of [1280, 375]) {
        await page.setViewportSize({ width, height: 800 });
        if (process.env.SCREENSHOTS)
          await page.screenshot({ path: join(process.env.SCREENSHOTS, `long-${name}-${i}-${width}.png`), fullPage: true });
        expect.soft(await page.evaluate(findOverflows), `${path} at ${width} pixels`).toEqual([]);
      }
    }
  });
}
