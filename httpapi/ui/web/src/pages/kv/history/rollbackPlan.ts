import { request, toAPIError, type RequestOptions } from '../../../api/client';
import { sleep } from '../../../api/live';
import { noteParam } from '../store';
import { historyPath } from './api';

export interface Change {
  Key: string;
  Action: 'restore' | 'revert' | 'delete';
  Revision: number;
  ModifyIndex: number;
  /** A session holds the key now. */
  Locked?: boolean;
  /** Why the key belongs to a live process, if it does. */
  Live?: string;
}

/** The changes that return a folder to an earlier state. */
export interface Plan {
  Changes: Change[];
  /** Keys of live processes, which are left alone. */
  Skipped: { Key: string; Reason: string }[];
  /** Keys that differ, but that the token may not write. */
  Denied: string[];
  /** Keys whose history does not reach back that far. */
  Unreachable: string[];
  /** Keys that come back without a TTL, although they may have had one. */
  UnknownTTL: string[];
  /** Deleted keys may be missing, because their history is gone. */
  Incomplete: boolean;
}

/** A page of a plan. Its lists Skipped, Denied and UnknownTTL may be missing if they are empty. */
type Page = Omit<Plan, 'Skipped' | 'Denied' | 'UnknownTTL'> & Partial<Plan> & { Next: string };

export interface Target {
  folder: string;
  /** A Raft index or an RFC 3339 time. */
  to: string;
  /** Also change the keys of live processes. */
  includeLive: boolean;
  /** Limits the plan to restoring these keys. */
  deletedKeys?: Set<string>;
}

/** Reports whether the folder equals the target, apart from the skipped keys. */
export const isComplete = (plan: Plan) =>
  !plan.Changes.length && !plan.Denied.length && !plan.Unreachable.length && !plan.Incomplete;

export interface Outcome {
  Applied: number;
  /** Keys that have changed since the plan was made. */
  Conflicts: string[];
}

/** The limit of a plan's page and of one apply request. */
const maxChanges = 1000;
/** Keeps a request with long key names under the agent's size limit. */
const maxBatchLength = 150_000;

/** Converts an index, a local time or an RFC 3339 time to the `to` parameter. */
export function parseTarget(input: string) {
  const text = input.trim().replace(' ', 'T');
  if (/^\d+$/.test(text)) return text;
  const [, day] = /^(\d{4}-\d\d-\d\d)T\d\d:\d\d/.exec(text) ?? [];
  const time = new Date(text);
  // Date accepts February 30 as a day in March.
  if (!day || Number.isNaN(time.getTime()) || !new Date(day).toISOString().startsWith(day))
    throw new Error('Enter a time such as 2025-03-14 09:30, or a Raft index.');
  return /:\d\d:[\d.]+(Z|[+-]\d\d:\d\d)$/.test(text) ? text : time.toISOString();
}

/** With one retry a second, a request waits for up to a minute. */
const maxRateLimitRetries = 60;

/** Sends a request again while a rate limit refuses it, until `stop` aborts. A rollback would otherwise never get past its first requests. */
async function requestWithRetries<T>(path: string, options: RequestOptions, stop: AbortSignal) {
  for (let retries = 0; ; retries++) {
    try {
      return await request<T>(path, options);
    } catch (error) {
      if (toAPIError(error).status !== 429 || retries === maxRateLimitRetries) throw error;
      await sleep(1000, stop);
      if (stop.aborted) throw error;
    }
  }
}

/** A key that was written again after its deletion keeps the new value. */
function restoringOnly(keys: Set<string>, plan: Plan): Plan {
  const selected = (key: string) => keys.has(key);
  return {
    Changes: plan.Changes.filter(({ Key, Action }) => Action === 'restore' && selected(Key)),
    Skipped: plan.Skipped.filter(({ Key }) => selected(Key)),
    Denied: plan.Denied.filter(selected),
    Unreachable: plan.Unreachable.filter(selected),
    UnknownTTL: plan.UnknownTTL.filter(selected),
    Incomplete: plan.Incomplete,
  };
}

/** Reads all pages of a plan. */
export async function readPlan(target: Target, signal: AbortSignal, onProgress?: (changes: number) => void) {
  const { folder, to, includeLive, deletedKeys } = target;
  const plan: Plan = { Changes: [], Skipped: [], Denied: [], Unreachable: [], UnknownTTL: [], Incomplete: false };
  let after: string | undefined;
  do {
    const params = { to, after, limit: maxChanges, live: includeLive ? 'include' : 'skip' };
    const page: Page = await requestWithRetries(historyPath('plan', folder), { params, signal }, signal);
    plan.Changes.push(...page.Changes);
    plan.Skipped.push(...(page.Skipped ?? []));
    plan.Denied.push(...(page.Denied ?? []));
    plan.Unreachable.push(...page.Unreachable);
    plan.UnknownTTL.push(...(page.UnknownTTL ?? []));
    plan.Incomplete ||= page.Incomplete;
    after = page.Next;
    onProgress?.(plan.Changes.length);
  } while (after);
  return deletedKeys ? restoringOnly(deletedKeys, plan) : plan;
}

function* batches(changes: Change[]) {
  let batch: Change[] = [];
  let length = 0;
  for (const change of changes) {
    batch.push(change);
    length += JSON.stringify(change).length;
    if (batch.length < maxChanges && length < maxBatchLength) continue;
    yield batch;
    [batch, length] = [[], 0];
  }
  if (batch.length) yield batch;
}

/** Applies changes in batches, and yields the total outcome after each. */
export async function* applyPlan(changes: Change[], note: string, stop: AbortSignal) {
  let total: Outcome = { Applied: 0, Conflicts: [] };
  for (const Changes of batches(changes)) {
    const options: RequestOptions = { method: 'PUT', params: noteParam(note), json: { Changes } };
    const outcome = await requestWithRetries<Outcome>('/v1/kv-history/apply', options, stop);
    total = { Applied: total.Applied + outcome.Applied, Conflicts: total.Conflicts.concat(outcome.Conflicts) };
    yield total;
  }
}
