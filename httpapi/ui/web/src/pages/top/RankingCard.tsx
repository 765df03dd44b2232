import { IfAllowed } from '../../auth/IfAllowed';
import { Bar } from '../../components/Bar';
import { Card } from '../../components/Page';
import { Table, type Column } from '../../components/Table';
import { newQuotaHref } from '../quotas/quotas';
import { isPlaceholder, measures, type Measure, type Ranking, type Report, type Row } from './report';

interface Props {
  ranking: Ranking;
  report: Report;
  sortedBy: Measure;
  onSort: (measure: Measure) => void;
}

export function RankingCard({ ranking: { field, title, column, link, quota }, report, sortedBy, onSort }: Props) {
  const nameCell = (row: Row) => (
    <>
      {link && !isPlaceholder(row) ? <a href={link(row.Name)}>{row.Description || row.Name}</a> : row.Description || row.Name}{' '}
      {row.Description && <small>{row.Name}</small>}
      {row.Name === '(hidden)' && <small>Names that your token may not read</small>}
    </>
  );
  const quotaCell = (row: Row) =>
    quota &&
    !isPlaceholder(row) && (
      <IfAllowed to={[['operator', 'write']]}>
        <a class="button small" aria-label={`Create quota for ${row.Name}`} href={newQuotaHref(quota, row.Name)}>
          Create quota
        </a>
      </IfAllowed>
    );
  const columns: Column<Row>[] = [
    { title: column, class: 'top-name', cell: nameCell },
    {
      title: 'Share',
      class: 'wide-only top-share',
      cell: (row) => {
        const share = Math.min(1, row[sortedBy.field] / report.Total[sortedBy.field] || 0);
        return (
          <div>
            <Bar share={share} /> <small>{Math.round(share * 100)}%</small>
          </div>
        );
      },
    },
    ...measures.map((measure): Column<Row> => ({
      title: measure.title,
      class: measure === sortedBy ? 'end top-number' : 'end top-number wide-only',
      sort: { order: measure === sortedBy ? 'descending' : undefined, onClick: () => onSort(measure) },
      cell: (row) => measure.format(row[measure.field]),
    })),
    { title: 'Actions', class: quota ? 'end top-actions' : 'top-actions top-unused', cell: quotaCell },
  ];
  return (
    <Card title={title}>
      <Table
        label={`Top ${title}`}
        rows={report[field]}
        rowKey={({ Name }) => Name}
        columns={columns}
        empty={<p class="muted">No requests.</p>}
      />
    </Card>
  );
}
