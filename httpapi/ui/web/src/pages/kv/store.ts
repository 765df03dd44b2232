import { APIError, request, send, toAPIError, type Params, type RequestOptions } from '../../api/client';
import { token } from '../../api/token';
import { settings } from '../../app/settings';
import { fromBase64 } from './encoding';
import { parseWithFlags, stringifyWithFlags } from './flags';

/** The fields that a write sets. Value is base64, Flags is decimal, and TTL is '' for a key that does not expire. */
export interface Content {
  Value: string;
  Flags: string;
  TTL: string;
}

export interface Entry extends Content {
  Key: string;
  Session?: string;
  LockIndex: number;
  CreateIndex: number;
  ModifyIndex: number;
}

export interface Operation extends Partial<Content> {
  Verb: 'get-or-empty' | 'cas' | 'lock' | 'check-index' | 'delete' | 'delete-cas';
  Key: string;
  Index?: number;
  Session?: string;
}

/** The agent's default txn_max_req_len. */
export const maxTxnBytes = 512 * 1024;

export const contentOf = (source?: Partial<Content> | null): Content => ({
  Value: source?.Value ?? '',
  Flags: source?.Flags ?? '0',
  TTL: source?.TTL ?? '',
});

export const sameContent = (a: Content | null, b: Content | null) =>
  a?.Value === b?.Value && a?.Flags === b?.Flags && a?.TTL === b?.TTL;

const withDefaults = (entry: Entry): Entry => ({ ...entry, ...contentOf(entry) });

/** Browsers resolve a lone dot segment even if it is escaped. Transactions reach these two keys. */
export const isDotKey = (key: string) => key === '.' || key === '..';

export function kvPath(key: string, endpoint = '/v1/kv/') {
  if (isDotKey(key))
    throw new APIError(400, `A browser cannot send this request for the key "${key}". Use the lictor kv command.`);
  return endpoint + encodeURIComponent(key);
}

/** Reads a list from /v1/kv. A 404 is an empty list. It refuses keys outside the prefix, which a delete or move would erase. */
export async function readList<T extends string | Entry>(key: string, params?: Params, options?: RequestOptions) {
  const response = await send(kvPath(key), { ...options, params, accept: [404] });
  const text = await response.text();
  const rows = (response.ok && parseWithFlags<T[] | null>(text)) || [];
  const outside = rows.map((row) => (typeof row === 'string' ? row : row.Key)).find((name) => !name.startsWith(key));
  if (outside)
    throw new APIError(400, `The request for ${key} returned ${outside}. Configure the reverse proxy to pass paths unchanged.`);
  // The API does not tell a caller without a token that it has filtered a result.
  return { rows, filtered: response.headers.has('X-Consul-Results-Filtered-By-ACLs') || (settings.ACLs && !token.peek()) };
}

export async function readTree(folder: string, params?: Params) {
  const { rows, filtered } = await readList<Entry>(folder, { ...params, recurse: true });
  return { entries: rows.map(withDefaults), filtered };
}

/** The API returns a name that is not UTF-8 with replacement characters, so it then names another key or none. */
export const mayBeMangled = (name: string) => name.includes('\uFFFD');

export const mangledNameError = (name: string) =>
  new Error(`The name of ${name} is not UTF-8, so a browser cannot use it. Move or delete it with the lictor kv command.`);

/** Like readTree, but it refuses a folder in which a name would change. */
export async function readExactTree(folder: string) {
  const tree = await readTree(folder);
  const seen = new Set<string>();
  for (const { Key } of tree.entries.filter((entry) => mayBeMangled(entry.Key))) {
    if (seen.has(Key) || !(await readEntry(Key))) throw mangledNameError(Key);
    seen.add(Key);
  }
  if (!tree.entries.length && mayBeMangled(folder)) throw mangledNameError(folder);
  return tree;
}

export async function readEntry(key: string, options?: RequestOptions) {
  const [entry] = isDotKey(key)
    ? await transact([{ Verb: 'get-or-empty', Key: key }])
    : (await readList<Entry>(key, {}, options)).rows;
  return entry?.ModifyIndex ? withDefaults(entry) : null;
}

export const txnBody = (operations: Operation[]) =>
  new TextEncoder().encode(stringifyWithFlags(operations.map((KV) => ({ KV }))));

/** The query parameter for a write's change note. */
export const noteParam = (note = '') => ({ note: note.trim() || undefined });

export async function transact(operations: Operation[], note?: string) {
  const response = await send('/v1/txn', { method: 'PUT', params: noteParam(note), body: txnBody(operations), accept: [409] });
  // A failed operation gives a 409 with JSON. A quota can refuse the whole transaction with a 409 in plain text.
  if (!response.ok && !response.headers.get('Content-Type')?.includes('json'))
    throw new APIError(409, (await response.text()).trim());
  const result = parseWithFlags<{ Results?: { KV: Entry }[]; Errors?: { What: string }[] }>(await response.text());
  const failure = result.Errors?.[0]?.What;
  if (failure) throw new APIError(failure.startsWith('Permission denied') ? 403 : 409, failure);
  return result.Results?.map(({ KV }) => withDefaults(KV)) ?? [];
}

/** A check-and-set write over `current`. A locked key is written as its holder, because a plain write resets LockIndex. */
export function writeOperations(Key: string, content: Content, current: Entry | null): Operation[] {
  if (!current?.Session) return [{ Verb: 'cas', Key, ...contentOf(content), Index: current?.ModifyIndex ?? 0 }];
  return [
    { Verb: 'check-index', Key, Index: current.ModifyIndex },
    { Verb: 'lock', Key, ...contentOf(content), Session: current.Session },
  ];
}

async function compareAndSet(key: string, content: Content, current: Entry | null, note?: string) {
  const operations = writeOperations(key, content, current);
  if (isDotKey(key) || (current?.Session && txnBody(operations).length <= maxTxnBytes)) {
    await transact(operations, note);
    return;
  }
  const params = { cas: current?.ModifyIndex ?? 0, flags: content.Flags, ttl: content.TTL || undefined, ...noteParam(note) };
  if (await request<boolean>(kvPath(key), { method: 'PUT', params, body: fromBase64(content.Value) })) return;
  throw new APIError(409, `Not saved: ${key} ${current ? 'was changed or deleted in the meantime' : 'already exists'}.`);
}

/** Writes a key if it still equals `current`, where null means that it does not exist. */
export async function writeEntry(key: string, content: Content, current: Entry | null, note?: string) {
  try {
    await compareAndSet(key, content, current, note);
  } catch (error) {
    // The conflict can be with an earlier attempt whose response was lost.
    if (toAPIError(error).status !== 409 || !sameContent(await readEntry(key), content)) throw error;
  }
}

export async function deleteEntry({ Key, ModifyIndex }: Entry, note?: string) {
  if (isDotKey(Key)) await transact([{ Verb: 'delete-cas', Key, Index: ModifyIndex }], note);
  else if (!(await request<boolean>(kvPath(Key), { method: 'DELETE', params: { cas: ModifyIndex, ...noteParam(note) } })))
    throw new APIError(409, `Not deleted: ${Key} was changed in the meantime.`);
}
