import { Badge, type Tone } from '../components/Badge';
import { Select } from '../components/Form';
import { isMaintenance, isNodeCheck, statuses, statusOf, type Counts, type Status } from './health';
import { sameName } from './names';
import type { Entry } from './types';

const styles: Record<Status, { title: string; tone: Tone }> = {
  critical: { title: 'Critical', tone: 'critical' },
  warning: { title: 'Warning', tone: 'warning' },
  maintenance: { title: 'Maintenance', tone: 'info' },
  passing: { title: 'Passing', tone: 'passing' },
  empty: { title: 'No checks', tone: 'neutral' },
};

export function StatusBadge({ status }: { status: Status }) {
  return <Badge tone={styles[status].tone}>{styles[status].title}</Badge>;
}

/** Returns the maintenance check of an instance's sidecar, unless the instance or its node is drained too. */
export function drainedSidecar({ Service, Checks }: Entry) {
  const drains = Checks.filter(isMaintenance);
  return drains.some((check) => isNodeCheck(check) || sameName(check.ServiceID, Service.ID)) ? undefined : drains[0];
}

/** DNS still returns an instance whose sidecar is drained, so that is not its own maintenance. */
export function InstanceBadge({ entry }: { entry: Entry }) {
  return drainedSidecar(entry) ? <Badge tone="info">Sidecar drained</Badge> : <StatusBadge status={statusOf(entry.Checks)} />;
}

/** `unit` names what is counted, where a reader would assume instances. */
export function StatusCounts({ counts, none = 'No checks', unit }: { counts: Counts; none?: string; unit?: string }) {
  const present = statuses.filter((status) => counts[status]);
  if (present.every((status) => status === 'empty')) return <span class="muted">{none}</span>;
  return (
    <span class="tags">
      {present.map((status) => (
        <Badge key={status} tone={styles[status].tone}>
          {counts[status]?.toLocaleString()}&nbsp;{status === 'empty' ? 'without checks' : status}
          {unit && ` ${unit}${counts[status] === 1 ? '' : 's'}`}
        </Badge>
      ))}
    </span>
  );
}

interface SelectProps {
  counts: Counts;
  /** Replaces the usual titles of statuses. */
  titles?: Partial<Record<Status, string>>;
  value: string;
  onChange: (value: string) => void;
}

export function StatusSelect({ counts, titles, value, onChange }: SelectProps) {
  const title = (status: Status) => titles?.[status] ?? styles[status].title;
  const options = statuses
    .filter((status) => counts[status] || status === value)
    .map((status): [string, string] => [status, `${title(status)} (${(counts[status] ?? 0).toLocaleString()})`]);
  if (value && !options.some(([status]) => status === value)) options.push([value, value]); // a list from a bookmark
  return <Select compact label="Health" value={value} onChange={onChange} options={[['', 'Any health'], ...options]} />;
}
