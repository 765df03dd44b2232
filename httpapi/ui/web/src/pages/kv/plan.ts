import { APIError, toAPIError } from '../../api/client';
import { count } from '../../components/format';
import {
  maxTxnBytes,
  sameContent,
  transact,
  txnBody,
  writeEntry,
  writeOperations,
  type Content,
  type Entry,
  type Operation,
} from './store';

/** One write of an import, copy, move or promotion. */
export interface Write {
  key: string;
  content: Content;
  /** The entry that is copied. The write fails if it has changed. */
  source?: Entry;
  deleteSource?: boolean;
  /** Delete the key instead of writing `content`. */
  remove?: boolean;
}

export interface PlannedWrite extends Write {
  current: Entry | null;
}

const maxTxnOperations = 128;

/** Reads the destinations, so that the user can review the writes and each can use check-and-set. */
export async function planWrites(writes: Write[]): Promise<PlannedWrite[]> {
  const existing = new Map<string, Entry>();
  for (let i = 0; i < writes.length; i += maxTxnOperations) {
    const entries = await transact(writes.slice(i, i + maxTxnOperations).map(({ key }) => ({ Verb: 'get-or-empty', Key: key })));
    for (const entry of entries) if (entry.ModifyIndex) existing.set(entry.Key, entry);
  }
  return writes.map((write) => ({ ...write, current: existing.get(write.key) ?? null }));
}

export const overwrites = ({ current, content }: PlannedWrite) => current !== null && !sameContent(current, content);

/** Returns the keys that are written or deleted. */
export const changedKeys = (writes: Write[]) =>
  writes.flatMap(({ key, source, deleteSource }) => (source && deleteSource ? [key, source.Key] : [key]));

function sourceOperations({ source, deleteSource }: Write): Operation[] {
  if (!source) return [];
  const check: Operation = { Verb: 'check-index', Key: source.Key, Index: source.ModifyIndex };
  return deleteSource ? [check, { Verb: 'delete', Key: source.Key }] : [check];
}

function operationsOf(write: PlannedWrite): Operation[] {
  if (write.remove) return [{ Verb: 'delete-cas', Key: write.key, Index: write.current?.ModifyIndex ?? 0 }];
  return [...writeOperations(write.key, write.content, write.current), ...sourceOperations(write)];
}

export interface Batch {
  writes: PlannedWrite[];
  operations: Operation[];
  bytes: number;
}

/** Splits writes into transactions within the agent's default limits. The operations of one key stay together. */
export function batchWrites(writes: PlannedWrite[]) {
  const batches: Batch[] = [];
  for (const write of writes) {
    const operations = operationsOf(write);
    const bytes = txnBody(operations).length;
    let batch = batches.at(-1);
    if (!batch || batch.operations.length + operations.length > maxTxnOperations || batch.bytes + bytes > maxTxnBytes)
      batches.push((batch = { writes: [], operations: [], bytes: 0 }));
    batch.writes.push(write);
    batch.operations.push(...operations);
    batch.bytes += bytes;
  }
  return batches;
}

export const isAtomic = (batches: Batch[]) => batches.length <= 1 && batches.every(({ bytes }) => bytes <= maxTxnBytes);

/** Stops at the first failure, with an error that says how many keys were written. */
export async function applyBatches(batches: Batch[], signal: AbortSignal, note?: string) {
  let written = 0;
  try {
    for (const { writes, operations, bytes } of batches) {
      signal.throwIfAborted();
      if (bytes <= maxTxnBytes) {
        await transact(operations, note);
        written += writes.length;
        continue;
      }
      // In base64, a legal value can exceed the transaction limit. Write it before deleting its source.
      for (const write of writes) {
        await writeEntry(write.key, write.content, write.current, note);
        written++;
        signal.throwIfAborted();
        if (write.source) await transact(sourceOperations(write), note);
      }
    }
  } catch (error) {
    const { status, message } = toAPIError(error);
    const outcomeUnknown = status === 0 || status >= 500;
    const progress = `Stopped after writing ${count(written, 'key')}${outcomeUnknown ? ', possibly more' : ''}`;
    throw new APIError(status, `${progress}; go back and preview again to continue. Cause: ${message}`);
  }
}
