import { withParams } from '../../api/client';
import { href, hrefIn, route } from '../../app/router';
import type { Link } from '../../components/Page';

export const parentOf = (key: string) => key.slice(0, key.slice(0, -1).lastIndexOf('/') + 1);
export const baseName = (key: string) => key.slice(parentOf(key).length);
export const asFolder = (name: string) => (name === '' || name.endsWith('/') ? name : `${name}/`);

/** Browsers and proxies rewrite paths with empty or dot segments, so such names go in the query string. */
const fitsInPath = (name: string) => !/(^|\/)\.{0,2}(\/|$)/.test(name);

export const keyHref = (key: string) =>
  fitsInPath(key) ? href('kv', ...key.split('/'), 'edit') : withParams(href('kv'), { key });

export function folderHref(folder: string, dc = route.peek().dc) {
  if (!folder) return hrefIn(dc, 'kv');
  return fitsInPath(folder.slice(0, -1)) ? hrefIn(dc, 'kv', ...folder.split('/')) : withParams(hrefIn(dc, 'kv'), { folder });
}

export function createHref(folder: string) {
  const url = folderHref(folder);
  return url.includes('?') ? withParams(url, { new: true }) : `${asFolder(url)}create`;
}

export const historyHref = (pageURL: string) => withParams(pageURL, { history: true });

/** A folder in a datacenter. */
export interface Location {
  dc: string;
  folder: string;
}

/** The Compare tab of `target`. Without a source, it asks for one. */
export const compareHref = (target: Location, source?: Location) =>
  withParams(folderHref(target.folder, target.dc), { compare: true, source: source?.folder, 'source-dc': source?.dc });

export const breadcrumbs = (folder: string): Link[] => [
  ...(folder ? breadcrumbs(parentOf(folder)) : []),
  { title: folder ? baseName(folder).slice(0, -1) || '(empty)' : 'Key/Value', href: folderHref(folder) },
];

/** Resolves Consul's URLs (KEY/edit, FOLDER/create, FOLDER/) and the forms KEY, KEY?edit, FOLDER/?new, ?key= and ?folder=. */
export function resolve(path: string[], query: URLSearchParams): { page: 'folder' | 'key' | 'create'; name: string } {
  const key = query.get('key');
  if (key) return { page: 'key', name: key };
  const name = asFolder(query.get('folder') ?? '') || path.join('/');
  const leading = path.slice(0, -1).join('/');
  if (query.has('new')) return { page: 'create', name };
  if (query.has('edit') && name) return { page: 'key', name };
  if (path.at(-1) === 'create') return { page: 'create', name: asFolder(leading) };
  if (path.at(-1) === 'edit' && leading) return { page: 'key', name: leading };
  return { page: name === asFolder(name) ? 'folder' : 'key', name };
}

/** Reads a typed prefix as the CLI does, for which / means all keys, unless the user started from a name with a leading slash. */
export const typedPrefix = (input: string, origin: string) => (origin.startsWith('/') ? input : input.replace(/^\/+/, ''));

/** Returns the deepest folder that holds all of the keys. */
export function commonFolder(keys: string[]) {
  let folder = keys[0]?.replace(/[^/]+$/, '') ?? '';
  for (const key of keys) while (!key.startsWith(folder)) folder = parentOf(folder);
  return folder;
}

/** Rejects a leading slash, unless the user started from a name that has one. */
export function checkNewName(name: string, origin: string) {
  if (name.startsWith('/') && !origin.startsWith('/'))
    throw new Error('Remove the leading slash: most clients cannot read such a key.');
}
