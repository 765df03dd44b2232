import { useEffect, useState } from 'preact/hooks';
import { hasInput } from '../app/router';
import { send, withParams, type APIError, type Params } from './client';
import { connectionHeld, holdForQuery, holdForStream, inTurn, nextRefresh } from './connection';
import { runWhileVisible, sleep } from './live';
import { leaderless } from './outage';
import { token } from './token';

/** `data` is undefined until the first response, and keeps the last result during an outage. */
export interface Query<T> {
  data?: T;
  error?: APIError;
  /** ACLs hid part of the result. */
  filtered?: boolean;
  /** The `cursor` parameter for the next page, if there is one. */
  nextCursor?: string;
  /** When the agent last confirmed `data`, in milliseconds since the epoch. */
  updated?: number;
}

export interface QueryOptions<T> {
  params?: Params;
  /** Follow the result: with blocking queries if the page's connection is free, or else by polling. */
  blocking?: boolean;
  /** With `blocking`, reserve the page's connection for this query. A page with a stream must not set it. */
  main?: boolean;
  /** Repeat the request at this interval in milliseconds. With `blocking`, the minimum interval. */
  poll?: number;
  /** Turn a 404 into `data: null`. */
  optional?: boolean;
  /** After a 403, send no request until the token changes. */
  stopIfDenied?: boolean;
  /** Do not wait for the page's other reads. Only for a request that reports an outage, and so needs no leader. */
  urgent?: boolean;
  /** Replaces JSON.parse. It must be the same function on every render. */
  parse?: (text: string) => T;
}

/** Common reverse proxies close a connection that is idle for 30 seconds. */
const blockingWait = { wait: '20s', timeout: 30_000 };
const minBlockingInterval = 500;

/** Polls every 2 seconds, plus one second per 100 KB of the result, up to 30 seconds. */
const pollInterval = (bytes: number) => Math.min(2000 + bytes / 100, 30_000);

/** With an index, this is a blocking query. */
async function read(url: string, optional: boolean | undefined, signal: AbortSignal, index = 0) {
  const { wait, timeout } = blockingWait;
  const response = await send(url, {
    signal,
    allowStale: true,
    accept: optional ? [404] : [],
    ...(index ? { params: { index, wait }, timeout } : {}),
  });
  const text = await response.text();
  return {
    text: response.ok ? text : '',
    index: Number(response.headers.get('X-Consul-Index')),
    filtered: response.headers.has('X-Consul-Results-Filtered-By-ACLs'),
    nextCursor: response.headers.get('X-Lictor-Next-Cursor') || undefined,
  };
}

/** Reads a JSON endpoint. A null path sends no request. */
export function useQuery<T>(
  path: string | null,
  { params, blocking, main, poll, optional, stopIfDenied, urgent, parse = JSON.parse }: QueryOptions<T> = {},
): Query<T> & { reload: () => void } {
  const url = path && withParams(path, params);
  // The sidebar and the banners outlive a page, but must not show what another token read.
  const secret = token.value;
  const id = `${secret} ${url}`;
  const [state, setState] = useState<Query<T> & { id?: string }>({});
  const [reloads, setReloads] = useState(0);
  useEffect(() => {
    if (!url) return;
    const mayBlock = (index: number) => index > 0 && (main || !connectionHeld()) && !leaderless.peek();
    const follow = async (signal: AbortSignal) => {
      if (token.peek() !== secret) return; // this effect is about to run again for the new token
      const readNow = () => read(url, optional, signal);
      const needsServer = !url.startsWith('/v1/agent/');
      const readOnce = () => (urgent || main ? readNow() : inTurn(signal, needsServer, readNow));
      for (let index = 0; !signal.aborted;) {
        const refresh = nextRefresh();
        const block = (held: AbortSignal) => read(url, optional, held, index);
        const result = await (!mayBlock(index) ? readOnce() : main ? block(signal) : holdForQuery(signal, block));
        if (!result || signal.aborted) continue;
        const { filtered, nextCursor } = result;
        setState({ id, data: parse(result.text || 'null'), filtered, nextCursor, updated: Date.now() });
        if (!blocking && !poll) return;
        index = blocking ? result.index : 0;
        await sleep(poll ?? minBlockingInterval, signal);
        if (blocking && !mayBlock(index))
          await sleep(pollInterval(result.text.length) - (poll ?? minBlockingInterval), AbortSignal.any([signal, refresh]));
      }
    };
    const onError = (error: APIError) => setState((last) => failed(last, id, error));
    return runWhileVisible(main ? (signal) => holdForStream(() => follow(signal)) : follow, onError, stopIfDenied);
  }, [id, secret, url, blocking, main, poll, optional, stopIfDenied, urgent, parse, reloads]);
  return { ...(state.id === id ? state : {}), reload: () => setReloads((n) => n + 1) };
}

/** Keeps the last result of the same query, unless it is now denied or gone. An unsaved edit needs it even then. */
export function failed<T>(last: Query<T> & { id?: string }, id: string, error: APIError) {
  const keep = (error.status !== 403 && error.status !== 404) || hasInput();
  return last.id === id && keep ? { ...last, error } : { id, error };
}
