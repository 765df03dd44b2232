import { href } from '../../app/router';
import { count } from '../../components/format';
import { Card } from '../../components/Page';
import { Table, type Column } from '../../components/Table';
import { isPlaceholder, type Backlog, type Report } from './report';

const callerCell = ({ Token, Description, Source }: Backlog) => (
  <>
    {isPlaceholder({ Name: Token }) ? Token : <a href={href('acls', 'tokens', Token)}>{Description || Token}</a>}
    {Source && <small>From {Source}</small>}
  </>
);

const columns: Column<Backlog>[] = [
  { title: 'Caller', class: 'top-name', cell: callerCell },
  { title: 'Server', class: 'wide-only', cell: (row) => row.Server },
  { title: 'Kind', class: 'wide-only', cell: (row) => row.Kind },
  { title: 'Queued', class: 'end top-number', cell: (row) => row.Requests.toLocaleString() },
  { title: 'Longest wait', class: 'end top-number', cell: (row) => `${row.LongestWaitMs.toLocaleString()} ms` },
];

export function QueueCard({ report: { Queued, TotalQueued } }: { report: Report }) {
  if (!Queued?.length) return null;
  return (
    <Card title="Queued work">
      <p class="muted">{count(TotalQueued, 'request is', 'requests are')} waiting. Expensive work takes turns by caller.</p>
      <Table
        label="Queued work"
        rows={Queued}
        rowKey={({ Server, Token, Source, Kind }) => [Server, Token, Source, Kind].join(' ')}
        columns={columns}
        empty={null}
      />
    </Card>
  );
}
