import { APIError, request } from '../../../api/client';
import { confirmAction } from '../../../components/Dialog';
import { toast } from '../../../components/Toast';
import { kvPath, writeEntry, type Entry } from '../store';

export interface Setting {
  Prefix: string;
  MaxRevisions: number;
  MaxAge: string;
  MaxBytes: number;
}

export interface Revision {
  Key: string;
  Index: number;
  Op: 'set' | 'rollback' | 'initial' | 'delete' | 'expire';
  Value: string | null;
  Flags: string;
  Time?: string;
  AccessorID?: string;
}

export interface History {
  Setting: Setting | null;
  /** Newest first. */
  Revisions: Revision[];
}

export const historyPath = (endpoint: 'deleted' | 'rollback' | 'revisions' | 'settings', key: string) =>
  kvPath(key, `/v1/kv-history/${endpoint}/`);

export const isDeletion = ({ Op }: Revision) => Op === 'delete' || Op === 'expire';

export async function rollBack({ Key, Index, Value, Flags }: Revision, current: Entry | null) {
  // The rollback endpoint is a plain write, which would remove the TTL and reset LockIndex.
  if (current?.TTL || current?.Session) return writeEntry(Key, { Value: Value ?? '', Flags, TTL: current.TTL }, current);
  const params = { revision: Index, cas: current?.ModifyIndex ?? 0 };
  if (!(await request<boolean>(historyPath('rollback', Key), { method: 'PUT', params })))
    throw new APIError(409, `Not rolled back: ${Key} was changed in the meantime.`);
}

export async function confirmPurge(key: string, { recurse = false } = {}) {
  const name = key || 'all keys';
  const detail = 'Earlier and deleted values can no longer be restored. Current values stay.';
  if (!(await confirmAction({ title: `Purge the history of ${name}?`, detail, action: 'Purge' }))) return;
  await request(historyPath('revisions', key), { method: 'DELETE', params: { recurse } });
  toast(`Purged the history of ${name}`);
}
