import { expect, test } from '@playwright/test';
import { toHistory, type HealthEvent } from '../src/catalog/history/events';
import { timeline, type Subject } from '../src/catalog/history/timeline';

// Browsers have Map.groupBy, but Node.js 20 does not.
if (!Object.hasOwn(Map, 'groupBy')) {
  Map.groupBy = <K, T>(items: Iterable<T>, key: (item: T, index: number) => K) =>
    [...items].reduce((map, item, i) => map.set(key(item, i), [...(map.get(key(item, i)) ?? []), item]), new Map<K, T[]>());
}

/** An event of the instance "web", with its time as its Raft index. An empty status means that the check does not exist. */
const event = (time: number, CheckID: string, From: string, To: string, ServiceID = 'web'): HealthEvent => ({
  Index: time,
  Time: new Date(time).toISOString(),
  Type: !From ? 'register' : !To ? 'deregister' : 'transition',
  Node: 'host',
  ServiceID,
  ServiceName: ServiceID,
  CheckID,
  CheckName: CheckID,
  From,
  To,
  Output: '',
});
const registered = (time: number) => event(time, '', '', '');
const deregistered = (time: number) => event(time, '', 'any', '');
const check = (CheckID: string, Status: string, ModifyIndex = 1000, ServiceID = 'web') => ({
  CheckID,
  Status,
  ModifyIndex,
  ServiceID,
});

const cases: Record<string, { events: HealthEvent[]; checks: object[]; loadedSince?: number; want: string }> = {
  'no events': { events: [], checks: [check('a', 'passing')], want: '' },
  'a failure and a recovery': {
    events: [
      registered(10),
      event(10, 'a', '', 'passing'),
      event(20, 'a', 'passing', 'critical'),
      event(30, 'a', 'critical', 'passing'),
    ],
    checks: [check('a', 'passing')],
    want: '9 unregistered, 10 passing, 20 critical, 30 passing',
  },
  'the time before the oldest transition': {
    events: [event(20, 'a', 'passing', 'critical')],
    checks: [check('a', 'critical')],
    want: '19 passing, 20 critical',
  },
  'a latest event that disagrees with the status': {
    events: [event(20, 'a', 'critical', 'passing')],
    checks: [check('a', 'critical')],
    want: '19 critical, 20 unknown',
  },
  'a gap between events': {
    events: [event(20, 'a', 'critical', 'passing'), event(30, 'a', 'warning', 'passing')],
    checks: [check('a', 'passing')],
    want: '19 critical, 20 unknown, 30 passing',
  },
  'overlapping failures': {
    events: [
      registered(10),
      event(10, 'a', '', 'critical'),
      event(20, 'b', '', 'critical'),
      event(30, 'a', 'critical', 'passing'),
    ],
    checks: [check('a', 'passing'), check('b', 'critical')],
    want: '9 unregistered, 10 critical',
  },
  'a check without events hides a pass but not a failure': {
    events: [event(20, 'a', 'passing', 'critical'), event(30, 'a', 'critical', 'passing')],
    checks: [check('a', 'passing'), check('b', 'passing')],
    want: '20 critical, 30 unknown',
  },
  'a check that was last written before an event': {
    events: [event(20, 'a', 'critical', 'passing')],
    checks: [check('a', 'passing'), check('serfHealth', 'passing', 5, '')],
    want: '19 critical, 20 passing',
  },
  'node maintenance that has ended': {
    events: [
      registered(10),
      event(20, '_node_maintenance', '', 'critical', ''),
      event(30, '_node_maintenance', 'critical', '', ''),
    ],
    checks: [],
    want: '9 unregistered, 10 empty, 20 maintenance, 30 empty',
  },
  'a second registration': {
    events: [registered(10), deregistered(20), registered(30), event(30, 'a', '', 'warning')],
    checks: [check('a', 'warning')],
    want: '9 unregistered, 10 empty, 20 unregistered, 30 warning',
  },
  'pages that were not loaded': {
    events: [event(10, 'a', '', 'passing')],
    checks: [check('a', 'passing')],
    loadedSince: 50,
    want: '50 passing',
  },
  'a registration that was not loaded, after a deregistration that was': {
    events: [deregistered(0), event(30, 'a', 'passing', 'critical')],
    checks: [check('a', 'critical')],
    want: '29 passing, 30 critical',
  },
  "another instance's failure": {
    events: [registered(10), event(10, 'a', '', 'passing'), event(20, 'b', '', 'critical', 'db')],
    checks: [check('a', 'passing')],
    want: '9 unregistered, 10 passing',
  },
};

for (const [name, { events, checks, loadedSince, want }] of Object.entries(cases)) {
  test(`timeline: ${name}`, () => {
    const subject = { Node: { Node: 'HOST' }, Service: { ID: 'Web', CreateIndex: 1 }, Checks: checks } as Subject;
    const response = events.toReversed();
    const [first, ...rest] = timeline(toHistory([response, response.slice(0, 1)], loadedSince), subject);
    expect(first).toEqual({ start: -Infinity, state: 'unknown' });
    expect(rest.map(({ start, state }) => `${start} ${state}`).join(', ')).toBe(want);
  });
}
