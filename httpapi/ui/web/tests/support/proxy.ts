import { once } from 'node:events';
import { createServer, request, type IncomingMessage } from 'node:http';
import type { AddressInfo } from 'node:net';

/** Starts a reverse proxy that rewrites Host and replaces path prefixes. The first match wins; other paths get 404. */
export async function startProxy(upstream: string, prefixes: Record<string, string>, dropHeaders: string[] = []) {
  const streams: IncomingMessage[] = [];
  let stalled = false;
  let forwards = /./;
  const server = createServer((incoming, outgoing) => {
    const [from, to] = Object.entries(prefixes).find(([prefix]) => incoming.url?.startsWith(prefix)) ?? [];
    if (!from) return void outgoing.writeHead(404).end('no proxy route');
    const isStream = incoming.url?.includes('/v1/watch');
    if ((isStream && stalled) || !forwards.test(incoming.url ?? '')) return;
    for (const name of dropHeaders) delete incoming.headers[name];
    const forwarded = request(upstream + to + incoming.url?.slice(from.length), {
      method: incoming.method,
      headers: { ...incoming.headers, host: new URL(upstream).host },
    });
    forwarded.on('response', (response) => {
      if (isStream) streams.push(response);
      response.pipe(outgoing.writeHead(response.statusCode ?? 502, response.headers));
    });
    forwarded.on('error', () => outgoing.destroy());
    outgoing.on('close', () => forwarded.destroy());
    incoming.pipe(forwarded);
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  return {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    stop: () => server.close().closeAllConnections(),
    /** Leaves the requests for other paths unanswered. */
    holdExcept: (paths: RegExp) => void (forwards = paths),
    /** Stops forwarding /v1/watch, but keeps its connections open. */
    stallStreams() {
      stalled = true;
      for (const stream of streams) stream.unpipe();
    },
  };
}
