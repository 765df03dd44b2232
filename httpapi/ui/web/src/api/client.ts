import { route } from '../app/router';
import { apiBase, settings } from '../app/settings';
import { token } from './token';

/** A failed request. The status is 0 if there was no response. */
export class APIError extends Error {
  constructor(
    readonly status: number,
    message: string,
  ) {
    super(message);
  }
}

export const toAPIError = (error: unknown) =>
  error instanceof APIError ? error : new APIError(0, error instanceof Error ? error.message : String(error));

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
}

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

/** Sends a request to the selected datacenter with the user's token. */
export async function send(path: string, options: RequestOptions = {}) {
  const { dc } = route.peek();
  const secret = options.token ?? token.peek();
  const response = await fetch(withParams(apiBase + path, { dc: dc !== settings.Datacenter && dc, ...options.params }), {
    method: options.method,
    headers: secret ? { 'X-Consul-Token': secret } : {},
    body: options.json === undefined ? options.body : JSON.stringify(options.json),
    signal: options.signal,
    cache: 'no-store',
  }).catch(() => {
    throw new APIError(0, 'Cannot reach the agent. Check that it is running.');
  });
  if (response.ok || options.accept?.includes(response.status)) return response;
  throw new APIError(response.status, (await response.text()).trim() || `The agent returned HTTP status ${response.status}.`);
}

/** Like send, but decodes the JSON response. An empty body gives null. */
export async function request<T>(path: string, options?: RequestOptions) {
  const response = await send(path, options);
  return JSON.parse((await response.text()) || 'null') as T;
}
