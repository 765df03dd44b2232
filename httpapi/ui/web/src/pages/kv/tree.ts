import type { Attribution } from './history/api';

/** A row of /v1/kv-list. Consul servers give only the Key. */
export interface KeyDetails extends Attribution {
  Key: string;
  Size?: number;
  Session?: string;
  TTL?: string;
}

export interface TreeRow extends KeyDetails {
  label: string;
  depth: number;
  isFolder?: boolean;
}

/** Lists a folder, subfolders first, with the contents of expanded subfolders. */
export function treeRows(folder: string, keys: KeyDetails[], expanded: string[], order: Order, depth = 0): TreeRow[] {
  const row = (key: KeyDetails): TreeRow => ({ ...key, label: key.Key.slice(folder.length), depth });
  const subfolders = new Set<string>();
  const leaves: KeyDetails[] = [];
  for (const key of keys) {
    if (!key.Key.startsWith(folder)) continue;
    const subfolder = key.Key.slice(0, key.Key.indexOf('/', folder.length) + 1);
    if (subfolder) subfolders.add(subfolder);
    else leaves.push(key);
  }
  const folders = [...subfolders].sort().map((Key) => ({ Key }));
  return sortKeys(folders, order)
    .flatMap(({ Key }) => [
      { ...row({ Key }), isFolder: true },
      ...(expanded.includes(Key) ? treeRows(Key, keys, expanded, order, depth + 1) : []),
    ])
    .concat(sortKeys(leaves, order).map(row));
}

const ttlUnits: Record<string, number> = { h: 3600, m: 60, s: 1, ms: 1e-3 };
const ttlSeconds = (ttl = '') =>
  [...ttl.matchAll(/([\d.]+)([^\d.]+)/g)].reduce((sum, [, n, unit = '']) => sum + Number(n) * (ttlUnits[unit] ?? 0), 0);

const sortValues = {
  name: ({ Key }) => Key,
  size: ({ Size }) => Size ?? 0,
  lock: ({ Session }) => (Session ? 1 : 0),
  ttl: ({ TTL }) => ttlSeconds(TTL),
  changed: ({ Time }) => (Time ? Date.parse(Time) : 0),
  author: ({ Author, AccessorID }) => (Author ?? AccessorID ?? '').toLowerCase(),
} satisfies Record<string, (key: KeyDetails) => string | number>;

export interface Order {
  by: keyof typeof sortValues;
  descending: boolean;
}

/** Parses the `sort` parameter of the page's URL, such as "size" or, for descending order, "-size". */
export function parseOrder(param: string): Order {
  const by = param.replace(/^-/, '');
  return { by: Object.hasOwn(sortValues, by) ? (by as Order['by']) : 'name', descending: param.startsWith('-') };
}

export function sortKeys<T extends KeyDetails>(keys: T[], { by, descending }: Order) {
  const sign = descending ? -1 : 1;
  return keys
    .map((key) => ({ key, value: sortValues[by](key) }))
    .sort((a, b) => (a.value === b.value ? 0 : a.value < b.value ? -sign : sign))
    .map(({ key }) => key);
}
