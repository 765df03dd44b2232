import { href } from '../../../app/router';
import { Badge, type Tone } from '../../../components/Badge';
import { formatTime } from '../../../components/format';
import type { Column } from '../../../components/Table';
import type { Revision } from './api';

const changes: Record<Revision['Op'], { title: string; tone: Tone }> = {
  set: { title: 'Written', tone: 'neutral' },
  initial: { title: 'Initial value', tone: 'neutral' },
  rollback: { title: 'Rolled back', tone: 'info' },
  delete: { title: 'Deleted', tone: 'critical' },
  expire: { title: 'Expired', tone: 'warning' },
};

export const revisionColumns: Column<Revision>[] = [
  { title: 'Change', cell: ({ Op }) => <Badge tone={changes[Op].tone}>{changes[Op].title}</Badge> },
  { title: 'Time', cell: ({ Time }) => (Time ? formatTime(Time) : '–') },
  {
    title: 'Token',
    class: 'wide-only',
    cell: ({ AccessorID }) =>
      AccessorID ? (
        <a href={href('acls', 'tokens', AccessorID)} title={AccessorID}>
          <code>{AccessorID.slice(-8)}</code>
        </a>
      ) : (
        '–'
      ),
  },
];
