// The shop as a running mesh: each service has an HTTP server and a built-in proxy, and Prometheus scrapes the proxies.
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from '@playwright/test';
import { Agent, binary, freePort, rootToken, startProcess } from '../support/agent';
import { services, writeIntentions } from './shop';

/** The milliseconds between two requests of each service that customers call. */
const pauses: Record<string, number> = { storefront: 125, 'mobile-api': 300 };

/** Returns the status of a request to a loopback port, or 0 if it has no response. */
async function call(port: number) {
  try {
    const response = await fetch(`http://127.0.0.1:${port}/`);
    await response.text();
    return response.status;
  } catch {
    return 0;
  }
}

/** Starts and registers a service that calls all its upstreams for each request, and its sidecar. */
async function startService(agent: Agent, name: string, upstreams: string[]) {
  const [port, proxyPort, metricsPort] = [await freePort(), await freePort(), await freePort()];
  const Upstreams: { DestinationName: string; LocalBindPort: number }[] = [];
  for (const DestinationName of upstreams) Upstreams.push({ DestinationName, LocalBindPort: await freePort() });

  const server = createServer((_, response) => {
    void Promise.all(Upstreams.map((upstream) => call(upstream.LocalBindPort))).then(() => response.end());
  });
  await once(server.listen(port, '127.0.0.1'), 'listening');
  const metrics = `127.0.0.1:${metricsPort}`;
  await agent.api('PUT', '/v1/agent/service/register', {
    Name: name,
    Port: port,
    Check: { TCP: `127.0.0.1:${port}`, Interval: '2s' },
    Connect: { SidecarService: { Port: proxyPort, Proxy: { Upstreams, Config: { envoy_prometheus_bind_addr: metrics } } } },
  });
  const flags = [`-sidecar-for=${name}`, `-http-addr=${agent.url}`, `-token=${rootToken}`, '-log-level=error'];
  return { name, port, metrics, server, proxy: startProcess(binary, ['connect', 'proxy', ...flags]) };
}

/** Starts Prometheus, preferably the build that .ci/install provides. */
async function startPrometheus(dir: string, address: string, targets: string[]) {
  const program = execFileSync('sh', ['-c', 'command -v prometheus-debian || command -v prometheus'], { encoding: 'utf8' });
  const file = join(dir, 'prometheus.yml');
  const job = { job_name: 'sidecars', scrape_interval: '5s', static_configs: [{ targets }] };
  await writeFile(file, JSON.stringify({ scrape_configs: [job] }));
  const flags = [`--config.file=${file}`, `--storage.tsdb.path=${dir}/data`, `--web.listen-address=${address}`];
  return startProcess(program.trim(), [...flags, '--log.level=warn']);
}

/** Starts the mesh on an agent of its own, and sends requests through it until `stop`. */
export async function startMesh() {
  const address = `127.0.0.1:${await freePort()}`;
  const agent = await Agent.start('app-1', {
    server: true,
    bootstrap_expect: 1,
    ui_config: { enabled: true, service_metrics: true, metrics_proxy: { base_url: `http://${address}` } },
  });
  await agent.waitForNodes(1);
  await agent.api('PUT', '/v1/config', { Kind: 'proxy-defaults', Name: 'global', Config: { protocol: 'http' } });
  await writeIntentions(agent);
  const started: Awaited<ReturnType<typeof startService>>[] = [];
  for (const { name, upstreams } of services) started.push(await startService(agent, name, upstreams));
  const dir = await mkdtemp(join(tmpdir(), 'lictor-prometheus-'));
  const targets = started.map((service) => service.metrics);
  const prometheus = await startPrometheus(dir, address, targets);
  for (const { name } of services) {
    await expect.poll(() => agent.api('GET', `/v1/health/connect/${name}?passing`), { timeout: 60_000 }).toHaveLength(1);
  }

  const traffic = new AbortController();
  const customers = started.map(async ({ name, port }) => {
    while (name in pauses && !traffic.signal.aborted) await Promise.all([call(port), sleep(pauses[name])]);
  });
  async function stop() {
    traffic.abort();
    await Promise.all(customers);
    for (const child of [prometheus, ...started.map((service) => service.proxy)]) {
      if (child.kill('SIGKILL')) await once(child, 'exit');
    }
    for (const { server } of started) server.close();
    await agent.stop();
    await rm(dir, { recursive: true, force: true });
  }
  return { url: agent.url, stop };
}
