import { useEffect, useState } from 'preact/hooks';
import { send, withParams, type APIError, type Params } from './client';
import { runWhileVisible, sleep } from './live';

/** `data` is undefined until the first response, and keeps the last result during an outage. */
export interface Query<T> {
  data?: T;
  error?: APIError;
  /** ACLs hid part of the result. */
  filtered?: boolean;
}

export interface QueryOptions {
  params?: Params;
  /** Follow the result with blocking queries. Use this only where useWatch has no selector. */
  blocking?: boolean;
  /** Repeat the request at this interval in milliseconds. With `blocking`, the minimum interval. */
  poll?: number;
  /** Turn a 404 into `data: null`. */
  optional?: boolean;
}

const minBlockingInterval = 500;

/** Reads a JSON endpoint. A null path sends no request. */
export function useQuery<T>(
  path: string | null,
  { params, blocking, poll, optional }: QueryOptions = {},
): Query<T> & { reload: () => void } {
  const url = path && withParams(path, params);
  const [state, setState] = useState<Query<T> & { url?: string }>({});
  const [reloads, setReloads] = useState(0);
  useEffect(() => {
    if (!url) return;
    return runWhileVisible(
      async (signal) => {
        for (let index = 0; !signal.aborted;) {
          const response = await send(url, {
            signal,
            params: index ? { index, wait: '50s' } : {},
            accept: optional ? [404] : [],
          });
          const text = await response.text();
          if (signal.aborted) return;
          setState({
            url,
            data: (response.ok && text ? JSON.parse(text) : null) as T,
            filtered: response.headers.has('X-Consul-Results-Filtered-By-ACLs'),
          });
          if (!blocking && !poll) return;
          index = blocking ? Number(response.headers.get('X-Consul-Index')) : 0;
          await sleep(poll ?? (index ? minBlockingInterval : 5000), signal);
        }
      },
      (error) => setState((last) => failed(last, url, error)),
    );
  }, [url, blocking, poll, optional, reloads]);
  return { ...(state.url === url ? state : {}), reload: () => setReloads((n) => n + 1) };
}

/** Keeps the last result of the same URL, unless it is now denied or gone. */
export function failed<T>(last: Query<T> & { url?: string }, url: string, error: APIError) {
  return last.url === url && error.status !== 403 && error.status !== 404 ? { ...last, error } : { url, error };
}
