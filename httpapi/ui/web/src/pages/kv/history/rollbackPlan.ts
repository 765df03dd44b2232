import { request } from '../../../api/client';
import { noteParam } from '../store';
import { historyPath } from './api';

export interface Change {
  Key: string;
  Action: 'restore' | 'revert' | 'delete';
  Revision: number;
  ModifyIndex: number;
}

/** The changes that return a folder to an earlier state. */
export interface Plan {
  Changes: Change[];
  /** Keys whose history does not reach back that far. */
  Unreachable: string[];
  /** Deleted keys may be missing, because their history is gone. */
  Incomplete: boolean;
}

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

/** Reads all pages of a plan. */
export async function readPlan(folder: string, to: string, signal: AbortSignal, onProgress: (changes: number) => void) {
  const plan: Plan = { Changes: [], Unreachable: [], Incomplete: false };
  let after: string | undefined;
  do {
    const page = await request<Plan & { Next: string }>(historyPath('plan', folder), {
      params: { to, after, limit: maxChanges },
      signal,
    });
    plan.Changes.push(...page.Changes);
    plan.Unreachable.push(...page.Unreachable);
    plan.Incomplete ||= page.Incomplete;
    after = page.Next;
    onProgress(plan.Changes.length);
  } while (after);
  return plan;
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
export async function* applyPlan(changes: Change[], note: string) {
  let total: Outcome = { Applied: 0, Conflicts: [] };
  for (const Changes of batches(changes)) {
    const outcome = await request<Outcome>('/v1/kv-history/apply', { method: 'PUT', params: noteParam(note), json: { Changes } });
    total = { Applied: total.Applied + outcome.Applied, Conflicts: total.Conflicts.concat(outcome.Conflicts) };
    yield total;
  }
}
