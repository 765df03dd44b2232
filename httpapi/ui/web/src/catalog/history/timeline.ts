import { checkStatus, ofSidecar, type Status } from '../health';
import type { Check, Instance, Node } from '../types';
import { eventTime, ownerKey, type HealthEvent, type History } from './events';

export type State = Status | 'unknown' | 'unregistered';

/** A state that lasts from `start` until the next period starts. The first period starts at -Infinity. */
export interface Period {
  start: number;
  state: State;
}

/** An instance, or without Service a node. */
export interface Subject {
  Node: Node;
  Service?: Instance;
  Checks: Check[];
}

/** The duration in milliseconds of a state that is known only to have preceded an event. */
export const instant = 1;

/** A failure counts even if another check is unknown. A warning or a pass does not, because that check may have been worse. */
const precedence: State[] = ['maintenance', 'critical', 'unknown', 'warning', 'sidecar-drained', 'passing'];

const always = (state: State): Period => ({ start: -Infinity, state });

/** Something that was last written at a Raft index has been the same since just before any event at or after that index. */
function unchangedSince(history: History, index: number, state: State): Period[] {
  const later = history.events.find((event) => event.Index >= index);
  return later ? [{ start: eventTime(later) - instant, state }] : [];
}

/** The periods of one check, which is `empty` while it does not exist. `current` is undefined if it was deregistered. */
function checkPeriods(events: HealthEvent[], current: Check | undefined) {
  const periods: Period[] = [];
  events.forEach((event, i) => {
    const state = (Status: string) => (Status ? checkStatus({ CheckID: event.CheckID, Status }) : 'empty');
    const start = eventTime(event);
    if (i === 0) periods.push(always(event.From ? 'unknown' : 'empty'), { start: start - instant, state: state(event.From) });
    // If the next known status differs, events are missing in between.
    const next = events[i + 1]?.From ?? current?.Status ?? '';
    periods.push({ start, state: event.To === next ? state(event.To) : 'unknown' });
  });
  return periods;
}

/** The periods of the registration itself, which is `empty` while it exists. */
function registrationPeriods(history: History, events: HealthEvent[], createIndex: number) {
  const periods = [always('unknown')];
  events.forEach((event, i) => {
    const start = eventTime(event);
    const registered = event.Type === 'register';
    if (i === 0 && registered) periods.push({ start: start - instant, state: 'unregistered' });
    const missing = event.Type === (events[i + 1]?.Type ?? 'deregister');
    periods.push({ start, state: missing ? 'unknown' : registered ? 'empty' : 'unregistered' });
  });
  return events.at(-1)?.Type === 'register' ? periods : [...periods, ...unchangedSince(history, createIndex, 'empty')];
}

/** Merges the periods of a registration and its checks into those of the whole. */
function combine(registration: Period[], checks: Period[][]) {
  const tracks = [registration, ...checks];
  const changes = tracks.flatMap((periods, track) => {
    let start = -Infinity; // a new leader's clock can be behind
    return periods.map((period) => ({ track, state: period.state, start: (start = Math.max(start, period.start)) }));
  });
  const states: State[] = [];
  const result: Period[] = [];
  for (const [start, group] of [...Map.groupBy(changes, (change) => change.start)].sort(([a], [b]) => a - b)) {
    for (const { track, state } of group) states[track] = state;
    const state = states[0] === 'empty' ? (precedence.find((s) => states.includes(s)) ?? 'empty') : states[0]!;
    if (state !== result.at(-1)?.state) result.push({ start, state });
  }
  return result;
}

/** The periods of each check of a node, an instance or a sidecar. */
function ownerPeriods(history: History, owner: string, checks: Check[]) {
  const byCheck = Map.groupBy(history.byOwner.get(owner)?.filter((event) => event.CheckID) ?? [], (event) =>
    event.CheckID.toLowerCase(),
  );
  return [
    ...[...byCheck].map(([id, events]) =>
      checkPeriods(
        events,
        checks.find((check) => check.CheckID.toLowerCase() === id),
      ),
    ),
    ...checks
      .filter((check) => !byCheck.has(check.CheckID.toLowerCase()))
      .map((check) => [always('unknown'), ...unchangedSince(history, check.ModifyIndex, checkStatus(check))]),
  ];
}

/** Reconstructs the health of an instance or a node, oldest first. Time that the history does not prove is `unknown`. */
export function timeline(history: History, { Node, Service, Checks }: Subject) {
  const own = ownerKey(Node.Node, Service?.ID ?? '');
  const direct = new Set([own, ownerKey(Node.Node, '')]);
  const byOwner = Map.groupBy(Checks, (check) => ownerKey(Node.Node, check.ServiceID));
  const periodsOf = (owner: string) => ownerPeriods(history, owner, byOwner.get(owner) ?? []);
  const sidecarPeriods = (owner: string) =>
    combine([always('empty')], periodsOf(owner)).map(({ start, state }): Period => ({ start, state: ofSidecar(state) }));
  const registrations = history.byOwner.get(own)?.filter((event) => !event.CheckID) ?? [];
  return combine(registrationPeriods(history, registrations, (Service ?? Node).CreateIndex), [
    ...[...direct].flatMap(periodsOf),
    ...[...byOwner.keys()].filter((owner) => !direct.has(owner)).map(sidecarPeriods),
    // The pages that were not loaded can hold checks that no longer exist.
    [always('unknown'), { start: history.loadedSince, state: 'empty' }],
  ]);
}
