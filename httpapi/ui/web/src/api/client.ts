import { route } from '../app/router';
import { apiBase, settings } from '../app/settings';
import { APIError, toAPIError } from './APIError';
import { leaderless } from './outage';
import { fetchWithTimeout } from './timeout';
import { token } from './token';

export { APIError, toAPIError };

/** Query parameters. `true` is a parameter without a value; `false` and `undefined` are left out. */
export type Params = Record<string, string | string[] | number | boolean | undefined>;

export interface RequestOptions {
  method?: 'GET' | 'PUT' | 'POST' | 'DELETE';
  params?: Params;
  json?: unknown;
  body?: BodyInit;
  signal?: AbortSignal;
  /** Replaces the user's token. */
  token?: string;
  /** Error statuses to return instead of throw. */
  accept?: number[];
  /** Make a stale read while the datacenter has no leader. */
  allowStale?: boolean;
  /** Marks a POST that changes nothing. */
  readOnly?: boolean;
  /** How long to wait for the response's headers, in milliseconds. */
  timeout?: number;
}

/** Twice the default rpc_hold_timeout, for which an agent waits for a leader. */
const readTimeout = 14_000;
const writeTimeout = 60_000;

/** A template tag that escapes names: apiPath`/v1/health/node/${name}`. */
export const apiPath = (parts: TemplateStringsArray, ...names: string[]) => String.raw(parts, ...names.map(encodeURIComponent));

export function withParams(path: string, params: Params = {}) {
  const query = new URLSearchParams();
  for (const [name, value] of Object.entries(params)) {
    if (value === undefined || value === false) continue;
    for (const item of [value].flat()) query.append(name, item === true ? '' : String(item));
  }
  return query.size ? `${path}${path.includes('?') ? '&' : '?'}${query}` : path;
}

/**
 * The API never answers with HTML, so such a response is the error or login page of a proxy. It becomes a 502, because a
 * proxy's 200, 403 or 404 says nothing about the token or the object.
 */
function proxyError({ status, statusText }: Response) {
  const advice =
    status < 500 ? 'Check its configuration, or reload the page to log in to it.' : 'Check that it can reach the agent.';
  return new APIError(
    502,
    `A proxy answered instead of the agent, with HTTP status ${`${status} ${statusText}`.trim()}. ${advice}`,
  );
}

/** Sends a request to the selected datacenter with the user's token. */
export async function send(path: string, options: RequestOptions = {}) {
  const { dc } = route.peek();
  const { method = 'GET', readOnly = method === 'GET', timeout = readOnly ? readTimeout : writeTimeout } = options;
  const secret = options.token ?? token.peek();
  const params = { dc: dc !== settings.Datacenter && dc, stale: options.allowStale && leaderless.peek(), ...options.params };
  const init: RequestInit = {
    method,
    headers: secret ? { 'X-Consul-Token': secret } : {},
    body: options.json === undefined ? options.body : JSON.stringify(options.json),
    signal: options.signal,
    cache: 'no-store',
  };
  const response = await fetchWithTimeout(withParams(apiBase + path, params), init, timeout).catch((error: APIError) => {
    if (readOnly) throw error;
    throw new APIError(0, `${error.message} The change may have been applied.`);
  });
  if (response.headers.get('Content-Type')?.includes('html')) throw proxyError(response);
  if (response.ok || options.accept?.includes(response.status)) return response;
  const text = (await response.text()).trim();
  if (text.startsWith('<')) throw proxyError(response);
  throw new APIError(response.status, text || `The agent returned HTTP status ${response.status}.`);
}

/** Like send, but decodes the JSON response. An empty body gives null. */
export async function request<T>(path: string, options?: RequestOptions) {
  const response = await send(path, options);
  return JSON.parse((await response.text()) || 'null') as T;
}
