import { href } from '../../app/router';
import { IfAllowed } from '../../auth/IfAllowed';
import { Bar } from '../../components/Bar';
import { Card } from '../../components/Page';
import { Table, type Column } from '../../components/Table';
import { ExceededBadge } from '../quotas/ExceededBadge';
import { editQuotaHref, newQuotaHref, quotasFor, type Quota } from '../quotas/quotas';
import { isPlaceholder, measures, type Measure, type Ranking, type Report, type Row } from './report';

interface Props {
  ranking: Ranking;
  report: Report;
  /** Undefined while they load. */
  quotas?: Quota[];
  sortedBy: Measure;
  onSort: (measure: Measure) => void;
}

export function RankingCard({ ranking: { field, title, column, link, quota }, report, quotas, sortedBy, onSort }: Props) {
  const quotasOf = (subject: string) => (quota && quotas ? quotasFor(quotas, quota, subject) : []);
  function quotaCell(row: Row) {
    if (!quota || !quotas || isPlaceholder(row)) return null;
    const [own] = quotasOf(row.Name);
    const action = own ? 'Edit quota' : 'Create quota';
    return (
      <IfAllowed to={[['operator', 'write']]}>
        <a
          class="button small"
          aria-label={`${action} for ${row.Name}`}
          href={own ? editQuotaHref(own) : newQuotaHref(quota, row.Name)}
        >
          {action}
        </a>
      </IfAllowed>
    );
  }
  const nameCell = (row: Row) => (
    <>
      {link && !isPlaceholder(row) ? <a href={link(row.Name)}>{row.Description || row.Name}</a> : row.Description || row.Name}{' '}
      {!isPlaceholder(row) && quotasOf(row.Name).map((own) => <ExceededBadge key={own.Name} quota={own} />)}
      {row.Description && <small>{row.Name}</small>}
      {row.Name === '(hidden)' && <small>Names that your token may not read</small>}
      <div class="narrow-only">{quotaCell(row)}</div>
    </>
  );
  // The servers count refusals for each quota, so those of a default belong to no single row.
  const exceededDefaults = quotasOf('').filter(({ Exceeded }) => Exceeded);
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
    { title: 'Actions', class: quota ? 'end top-actions wide-only' : 'top-actions top-unused wide-only', cell: quotaCell },
  ];
  return (
    <Card title={title}>
      {exceededDefaults.map((shared) => (
        <p key={shared.Name}>
          Quota <a href={href('quotas')}>{shared.Name}</a>{' '}
          {quota === 'token' ? 'limits each token without its own' : 'limits all of these'}: <ExceededBadge quota={shared} />
        </p>
      ))}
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
