import { Badge, type Tone } from '../components/Badge';
import { Select } from '../components/Form';
import { statuses, type Counts, type Status } from './health';

const styles: Record<Status, { title: string; tone: Tone; counted?: string }> = {
  critical: { title: 'Critical', tone: 'critical' },
  warning: { title: 'Warning', tone: 'warning' },
  maintenance: { title: 'Maintenance', tone: 'info' },
  'sidecar-drained': { title: 'Sidecar drained', tone: 'info', counted: 'sidecar drained' },
  passing: { title: 'Passing', tone: 'passing' },
  empty: { title: 'No checks', tone: 'neutral', counted: 'without checks' },
};

export function StatusBadge({ status }: { status: Status }) {
  return <Badge tone={styles[status].tone}>{styles[status].title}</Badge>;
}

/** `unit` names what is counted, where a reader would assume instances. */
export function StatusCounts({ counts, none = 'No checks', unit }: { counts: Counts; none?: string; unit?: string }) {
  const present = statuses.filter((status) => counts[status]);
  if (present.every((status) => status === 'empty')) return <span class="muted">{none}</span>;
  return (
    <span class="tags">
      {present.map((status) => (
        <Badge key={status} tone={styles[status].tone}>
          {counts[status]?.toLocaleString()}&nbsp;{styles[status].counted ?? status}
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
