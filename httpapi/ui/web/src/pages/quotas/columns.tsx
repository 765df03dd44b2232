import { Badge } from '../../components/Badge';
import { Bar } from '../../components/Bar';
import { formatBytes } from '../../components/format';
import type { Column } from '../../components/Table';
import { ExceededBadge } from './ExceededBadge';
import { kindOf, kinds, limits, subjectOf, type Limit, type Quota } from './quotas';
import { TokenName } from './TokenName';

export const warningShare = 0.8;

const toneOf = (share: number) => (share >= 1 ? 'critical' : share >= warningShare ? 'warning' : undefined);

function Usage({ quota, limit }: { quota: Quota; limit: Limit }) {
  const max = quota[limit];
  if (!max) return null;
  const used = quota.Usage?.[limits[limit].usage] ?? 0;
  const format = (n: number) =>
    limit === 'MaxBytes' ? formatBytes(n) : n.toLocaleString(undefined, { maximumFractionDigits: 2 });
  return (
    <div>
      <div class="row spread">
        <small>{limits[limit].title}</small>
        <span>
          {format(used)} of {format(max)}
        </span>
      </div>
      <Bar share={used / max} tone={toneOf(used / max)} />
    </div>
  );
}

function Subject({ quota }: { quota: Quota }) {
  const [kind, subject] = [kindOf(quota), subjectOf(quota)];
  if (!subject) return <>{kinds[kind].all}</>;
  return (
    <>
      <small>{kind === 'token' ? 'Token' : kinds[kind].label}</small>
      <div>{kind === 'token' ? <TokenName id={subject} /> : <code>{subject}</code>}</div>
    </>
  );
}

function Status({ quota }: { quota: Quota }) {
  const { Mode, Utilization = 0 } = quota;
  const tone = toneOf(Utilization);
  return (
    <div class="tags">
      <Badge tone={Mode === 'report' ? 'info' : 'neutral'}>{Mode === 'report' ? 'Report only' : 'Enforced'}</Badge>
      {tone && <Badge tone={tone}>{Math.floor(Utilization * 100)}% used</Badge>}
      <ExceededBadge quota={quota} />
    </div>
  );
}

export const quotaColumns: Column<Quota>[] = [
  {
    title: 'Name',
    class: 'quota-text',
    cell: ({ Name, Description }) => (
      <>
        <strong>{Name}</strong>
        <div class="muted">{Description}</div>
      </>
    ),
  },
  { title: 'Applies to', class: 'quota-text', cell: (quota) => <Subject quota={quota} /> },
  {
    title: 'Usage',
    cell: (quota) => (
      <div class="quota-usage">
        {kinds[kindOf(quota)].limits.map((limit) => (
          <Usage key={limit} quota={quota} limit={limit} />
        ))}
      </div>
    ),
  },
  { title: 'Status', cell: (quota) => <Status quota={quota} /> },
];
