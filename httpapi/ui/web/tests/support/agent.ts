import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect } from '@playwright/test';

/** The path of the lictor binary. */
export const binary = process.env.LICTOR ?? join(import.meta.dirname, '../../../../../bin/lictor');

export const rootToken = '6d1f0c52-7a44-4b0e-9c1d-2f6b8e3a5c70';

// Stay below the ephemeral range, so that no outgoing connection takes a port before the agent binds it.
// Also stay below 12000, where internal/test/kit/testport reserves ports for Go tests that may run at the same time.
// Start above 10080, to which fetch and browsers refuse to connect.
let nextPort = 10_100 + (process.pid % 15) * 100;

/** Returns a loopback port on which nothing listens. */
export async function freePort(): Promise<number> {
  const port = nextPort++;
  const server = createServer().listen(port, '127.0.0.1');
  try {
    await once(server, 'listening');
  } catch {
    return freePort();
  }
  await once(server.close(), 'close');
  return port;
}

const running = new Set<ChildProcess>();
process.once('exit', () => running.forEach((child) => child.kill('SIGKILL')));

/** Starts a process that ends with the tests at the latest. */
export function startProcess(program: string, args: string[]) {
  const child = spawn(program, args, { stdio: ['ignore', 'ignore', 'inherit'] });
  running.add(child);
  child.once('exit', () => running.delete(child));
  return child;
}

/** An agent process on loopback, with ACLs that deny by default. */
export class Agent {
  private constructor(
    readonly url: string,
    readonly lan: string,
    readonly wan: string,
    private readonly child: ChildProcess,
    private readonly dir: string,
  ) {}

  /** `config` replaces top-level configuration keys. With a `peering` key, the agent gets a grpc_tls port. */
  static async start(name: string, config: object = {}) {
    const dir = await mkdtemp(join(tmpdir(), 'lictor-ui-'));
    const ports = {
      http: await freePort(),
      serf_lan: await freePort(),
      serf_wan: await freePort(),
      server: await freePort(),
      dns: -1,
      grpc: -1,
      grpc_tls: 'peering' in config ? await freePort() : -1,
    };
    const file = join(dir, 'agent.json');
    await writeFile(
      file,
      JSON.stringify({
        node_name: name,
        data_dir: join(dir, 'data'),
        bind_addr: '127.0.0.1',
        ports,
        primary_datacenter: 'dc1',
        ui_config: { enabled: true },
        acl: {
          enabled: true,
          default_policy: 'deny',
          tokens: { initial_management: rootToken, agent: rootToken, replication: rootToken },
        },
        ...config,
      }),
    );
    const child = startProcess(binary, ['agent', '-config-file', file]);
    const agent = new Agent(
      `http://127.0.0.1:${ports.http}`,
      `127.0.0.1:${ports.serf_lan}`,
      `127.0.0.1:${ports.serf_wan}`,
      child,
      dir,
    );
    await expect(() => fetch(agent.url)).toPass({ timeout: 30_000 });
    return agent;
  }

  /** Calls the HTTP API with the management token. Strings and buffers are sent unchanged, other bodies as JSON. */
  async api<T = unknown>(method: string, path: string, body?: unknown) {
    const response = await fetch(this.url + path, {
      method,
      headers: { 'X-Consul-Token': rootToken },
      body: typeof body === 'string' ? body : body instanceof Uint8Array ? new Uint8Array(body) : JSON.stringify(body),
    });
    const text = await response.text();
    if (response.status === 404 && method === 'GET') return null as T;
    if (!response.ok) throw new Error(`${method} ${path}: ${response.status} ${text}`);
    return JSON.parse(text || 'null') as T;
  }

  /** Creates a token with these ACL rules and returns its secret. */
  async tokenWith(rules: string) {
    const { ID } = await this.api<{ ID: string }>('PUT', '/v1/acl/policy', { Name: `test-${crypto.randomUUID()}`, Rules: rules });
    return (await this.api<{ SecretID: string }>('PUT', '/v1/acl/token', { Policies: [{ ID }] })).SecretID;
  }

  get pid() {
    return this.child.pid;
  }

  /** Waits until a leader has initialized the cluster, as `kit/ready` does, and the catalog has this many nodes. */
  async waitForNodes(count: number) {
    await expect(async () => expect(await this.api('GET', '/v1/status/leader')).not.toBe('')).toPass({ timeout: 60_000 });
    await expect(async () => expect(await this.api('GET', '/v1/catalog/nodes')).toHaveLength(count)).toPass({ timeout: 60_000 });
  }

  async stop() {
    if (this.child.kill('SIGKILL')) await once(this.child, 'exit');
    await rm(this.dir, { recursive: true, force: true });
  }
}
