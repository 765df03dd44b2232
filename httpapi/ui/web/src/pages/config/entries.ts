import { apiPath, request, send } from '../../api/client';
import { href } from '../../app/router';
import { settings } from '../../app/settings';
import type { Permission } from '../../auth/permissions';

export interface Entry {
  Kind: string;
  /** The mesh entry has no name. */
  Name?: string;
  Meta?: Record<string, string>;
  ModifyIndex?: number;
}

export const nameOf = (entry: Entry) => entry.Name ?? entry.Kind;

export const entryPath = (kind: string, name: string) => apiPath`/v1/config/${kind}/${name}`;

const serviceKinds = ['service-defaults', 'service-router', 'service-splitter', 'service-resolver'];

/** The permission to write an entry, or without a name to write some entry of the kind. */
export function writePermission(kind: string, name?: string): Permission {
  const resource = kind === 'service-intentions' ? 'intention' : serviceKinds.includes(kind) ? 'service' : 'mesh';
  return name === undefined ? [resource, 'write-any'] : [resource, 'write', name];
}

/** A token with one of these can create some entry. */
export const createPermissions = ['service-defaults', 'service-intentions', 'mesh'].map((kind) => writePermission(kind));

export const breadcrumbs = () => [{ title: 'Config entries', href: href('config') }];

/** Formats an entry without the fields that the servers set. */
export const formatEntry = (entry: Entry | null) =>
  entry ? `${JSON.stringify({ ...entry, Hash: undefined, CreateIndex: undefined, ModifyIndex: undefined }, null, 2)}\n` : '';

/** Writes are forwarded to the primary datacenter, so only its ModifyIndex is valid for check-and-set. */
export async function readFromPrimary<T extends Entry>(kind: string, name: string) {
  const response = await send(entryPath(kind, name), {
    params: { dc: settings.PrimaryDatacenter, consistent: true },
    accept: [404],
  });
  return response.ok ? ((await response.json()) as T) : null;
}

/** Writes an entry and reports true, unless `current` is no longer the stored version. */
export const replaceEntry = <T extends Entry>(current: T | null, entry: T) =>
  request<boolean>('/v1/config', { method: 'PUT', params: { cas: current?.ModifyIndex ?? 0 }, json: entry });

export async function deleteEntry(entry: Entry) {
  const current = await readFromPrimary(entry.Kind, nameOf(entry));
  if (!current) return;
  const deleted =
    formatEntry(current) === formatEntry(entry) &&
    (await request<boolean>(entryPath(entry.Kind, nameOf(entry)), { method: 'DELETE', params: { cas: current.ModifyIndex } }));
  if (!deleted) throw new Error('The entry has changed and was not deleted. Review it and try again.');
}
