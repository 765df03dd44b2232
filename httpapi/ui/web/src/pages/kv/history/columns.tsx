import { href } from '../../../app/router';
import { Badge, type Tone } from '../../../components/Badge';
import { formatInputTime } from '../../../components/format';
import type { Column } from '../../../components/Table';
import type { Attribution, Revision } from './api';

const changes: Record<Revision['Op'], { title: string; tone: Tone }> = {
  set: { title: 'Written', tone: 'neutral' },
  initial: { title: 'Initial value', tone: 'neutral' },
  rollback: { title: 'Rolled back', tone: 'info' },
  delete: { title: 'Deleted', tone: 'critical' },
  expire: { title: 'Expired', tone: 'warning' },
};

/** Names the writer by the description that its token had then, or else by the end of its accessor ID. */
export function Author({ AccessorID, Author }: Attribution) {
  if (!AccessorID) return <>{Author ?? '–'}</>;
  return (
    <a class="kv-name" href={href('acls', 'tokens', AccessorID)} title={AccessorID}>
      {Author ?? <code>{AccessorID.slice(-8)}</code>}
    </a>
  );
}

export const changeCell = ({ Op }: Revision) => <Badge tone={changes[Op].tone}>{changes[Op].title}</Badge>;

/** A narrow screen has no columns for the author and the note. */
export const timeCell = (revision: Revision) => (
  <>
    {revision.Time ? formatInputTime(new Date(revision.Time)) : '–'}
    <div class="narrow-only kv-name">
      {(revision.AccessorID || revision.Author) && <Author {...revision} />}
      <div class="muted">{revision.Note}</div>
    </div>
  </>
);

export const revisionColumns: Column<Revision>[] = [
  { title: 'Change', cell: changeCell },
  { title: 'Time', cell: timeCell },
  { title: 'Author', class: 'wide-only', cell: (revision) => <Author {...revision} /> },
  { title: 'Note', class: 'wide-only kv-name', cell: ({ Note }) => Note ?? '–' },
];
