import { formatDuration, formatTime } from '../../components/format';
import { instanceHealth, statusOf } from '../health';
import { sameName } from '../names';
import type { Check } from '../types';
import { eventTime, ownerKey, type History } from './events';
import { timeline, type Subject } from './timeline';
import './history.css';

function Age({ since, atLeast }: { since: number; atLeast?: boolean }) {
  return (
    <time class="history-age" dateTime={new Date(since).toISOString()} title={`Since ${formatTime(since)}`}>
      for {atLeast && 'at least '}
      {formatDuration(Date.now() - since)}
    </time>
  );
}

type AgedCheck = Pick<Check, 'Node' | 'ServiceID' | 'CheckID' | 'Status'>;

/** Follows a check's status badge with "for 12 min", if the check's latest event led to its current status. */
export function CheckAge({ history, check }: { history?: History; check: AgedCheck }) {
  const latest = history?.byOwner.get(ownerKey(check.Node, check.ServiceID))?.findLast((e) => sameName(e.CheckID, check.CheckID));
  return latest?.To === check.Status ? <Age since={eventTime(latest)} /> : null;
}

/** Like CheckAge, for an instance or a node. It says "at least" if the status before is unknown. */
export function HealthAge({ history, subject }: { history?: History; subject: Subject }) {
  const [current, previous] = history ? timeline(history, subject).toReversed() : [];
  const { Service } = subject;
  const status = Service ? instanceHealth({ ...subject, Service }).status : statusOf(subject.Checks);
  if (!current || !previous || current.state === 'empty' || current.state !== status) return null;
  return <Age since={current.start} atLeast={previous.state === 'unknown'} />;
}
