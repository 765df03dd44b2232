import { APIError, request } from '../../../api/client';
import { confirmAction } from '../../../components/Dialog';
import { toast } from '../../../components/Toast';
import { contentOf, kvPath, noteParam, type Entry } from '../store';

export interface Setting {
  Prefix: string;
  MaxRevisions: number;
  MaxAge: string;
  MaxBytes: number;
  /** Evicted counts the revisions that MaxBytes has removed. */
  Usage?: { Bytes: number; Evicted: number; LastEviction: string };
}

/** When and by whom a key was changed. */
export interface Attribution {
  Time?: string;
  AccessorID?: string;
  /** The description of the writer's token. */
  Author?: string;
  Note?: string;
}

export interface Revision extends Attribution {
  Key: string;
  Index: number;
  Op: 'set' | 'rollback' | 'initial' | 'delete' | 'expire';
  Value: string | null;
  Flags: string;
  /** The key's TTL at this revision. */
  TTL?: string;
  /** The revision recorded whether the key had a TTL. */
  TTLKnown?: boolean;
}

export interface History {
  Setting: Setting | null;
  /** Newest first. */
  Revisions: Revision[];
}

export const historyPath = (endpoint: 'deleted' | 'plan' | 'rollback' | 'revisions' | 'settings', key: string) =>
  kvPath(key, `/v1/kv-history/${endpoint}/`);

export const isDeletion = ({ Op }: Revision) => Op === 'delete' || Op === 'expire';

/** Returns what a rollback to a revision writes, or null for no key. */
export const contentAt = (revision?: Revision) =>
  !revision || isDeletion(revision) ? null : contentOf({ ...revision, Value: revision.Value ?? '' });

export async function rollBack({ Key, Index }: Revision, current: Entry | null, note: string) {
  const params = { revision: Index, cas: current?.ModifyIndex ?? 0, ...noteParam(note) };
  if (!(await request<boolean>(historyPath('rollback', Key), { method: 'PUT', params })))
    throw new APIError(409, `Not rolled back: ${Key} was changed in the meantime.`);
}

export async function confirmPurge(key: string, { recurse = false } = {}) {
  const name = key || 'all keys';
  const detail =
    'Earlier and deleted values can no longer be restored, and a recursive delete can no longer be undone. Current values stay.';
  if (!(await confirmAction({ title: `Purge the history of ${name}?`, detail, action: 'Purge' }))) return;
  await request(historyPath('revisions', key), { method: 'DELETE', params: { recurse } });
  toast(`Purged the history of ${name}`);
}
