import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { test, type Browser } from '@playwright/test';
import { Agent, rootToken } from '../support/agent';

const services = 2000;
const nodes = 2000;
const instancesPerNode = 25;

async function populate(server: Agent) {
  for (let n = 0; n < nodes; n++) {
    const Node = `node-${n}`;
    const ops: object[] = [{ Node: { Verb: 'set', Node: { Node, Address: '192.0.2.1' } } }];
    for (let i = n * instancesPerNode; i < (n + 1) * instancesPerNode; i++) {
      const ID = `service-${i % services}`;
      const Status = i % 101 ? 'passing' : 'critical';
      ops.push(
        { Service: { Verb: 'set', Node, Service: { ID, Service: ID, Port: 80, Tags: ['v1', 'blue'] } } },
        { Check: { Verb: 'set', Check: { Node, CheckID: ID, Name: ID, ServiceID: ID, Status } } },
      );
    }
    await server.api('PUT', '/v1/txn', ops);
  }
}

let changes = 0;
const changeCheck = (server: Agent) =>
  server.api('PUT', '/v1/catalog/register', {
    Node: 'node-0',
    SkipNodeUpdate: true,
    Check: { Name: 'flapping', Status: changes++ % 2 ? 'passing' : 'warning' },
  });

/** Opens a list with an empty browser cache, and measures from navigation to the first frame with rows. */
async function openList(browser: Browser, url: string) {
  const page = await browser.newPage();
  await page.addInitScript((secret) => sessionStorage.setItem('lictor-token', secret), rootToken);
  await page.goto(url, { waitUntil: 'commit' });
  const ms = await page.evaluate(async () => {
    while (!document.querySelector('tbody tr')) await new Promise(requestAnimationFrame);
    await new Promise(requestAnimationFrame);
    return Math.round(performance.now());
  });
  return { page, ms };
}

/** The server's share of one core during 15 seconds with up to 50 check changes per second. */
async function cpuDuringChanges(server: Agent) {
  const ticks = () =>
    readFileSync(`/proc/${server.pid}/stat`, 'utf8')
      .split(' ')
      .slice(13, 15)
      .reduce((sum, field) => sum + Number(field), 0);
  const before = { ticks: ticks(), changes };
  for (const end = Date.now() + 15_000; Date.now() < end;) await Promise.all([changeCheck(server), sleep(20)]);
  return `${((ticks() - before.ticks) / 15).toFixed(1)}% of a core for ${changes - before.changes} changes`;
}

test('lists with 2,000 services and 50,000 instances', async ({ browser }) => {
  const server = await Agent.start('server', { server: true, bootstrap: true });
  const client = await Agent.start('client', { retry_join: [server.lan] });
  try {
    await client.waitForNodes(2);
    await populate(server);
    console.log(`no list open: ${await cpuDuringChanges(server)}`);
    for (const list of ['nodes', 'services']) {
      const times = [];
      for (let i = 0; i < 5; i++) {
        await changeCheck(server); // invalidates the cached summary
        const { page, ms } = await openList(browser, `${server.url}/ui/dc1/${list}`);
        times.push(ms);
        await page.close();
      }
      console.log(`${list}: ${times.sort((a, b) => a - b).join(', ')} ms`);
    }
    for (const [role, agent] of Object.entries({ server, client })) {
      const { page } = await openList(browser, `${agent.url}/ui/dc1/services`);
      console.log(`service list open on the ${role}: ${await cpuDuringChanges(server)}`);
      await page.close();
    }
  } finally {
    await Promise.all([client.stop(), server.stop()]);
  }
});
