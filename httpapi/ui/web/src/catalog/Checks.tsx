import { href } from '../app/router';
import { Empty } from '../components/States';
import { checkStatus, isMaintenance, unhealthyFirst } from './health';
import { CheckAge } from './history/Age';
import type { History } from './history/events';
import { SearchTable } from './SearchTable';
import { StatusBadge } from './Status';
import type { Check } from './types';

const sorted = (checks: Check[]) =>
  unhealthyFirst(
    checks.map((check) => ({ ...check, status: checkStatus(check) })),
    (check) => check.Name,
  );

/** Among equally unhealthy checks, an alias check comes last, because it only repeats the status of another. */
function worstCheck(checks: Check[]) {
  const all = sorted(checks);
  return all.find((check) => check.status === all[0]?.status && check.Type !== 'alias') ?? all[0];
}

/** Explains a row's status with the maintenance reason or the worst check's output. `named` adds the ID of the check's instance. */
export function Cause({ checks, named }: { checks: Check[]; named?: boolean }) {
  const check = checks.find(isMaintenance) ?? worstCheck(checks);
  if (!check || check.Status === 'passing') return null;
  const parts = isMaintenance(check) ? [check.Notes] : [check.Name, check.Output];
  return <div class="catalog-excerpt">{[named && check.ServiceID, ...parts].filter(Boolean).join(': ')}</div>;
}

function CheckDetails({ check, history }: { check: Check; history?: History }) {
  return (
    <div class="stack catalog-check">
      <div class="row">
        <StatusBadge status={checkStatus(check)} />
        <CheckAge history={history} check={check} />
        <strong>{check.Name}</strong>
        <small>{[check.CheckID, check.Type, check.Interval && `every ${check.Interval}`].filter(Boolean).join(' · ')}</small>
      </div>
      {check.Notes && <p>{check.Notes}</p>}
      {check.Output && <pre tabIndex={0}>{check.Output}</pre>}
    </div>
  );
}

/** The checks of one node. */
export function Checks({ checks, history }: { checks: Check[]; history?: History }) {
  return (
    <SearchTable
      label="Checks"
      rows={sorted(checks)}
      rowKey={(c) => c.CheckID}
      terms={(c) => [c.Name, c.CheckID, c.Type, c.Notes, c.Output, c.ServiceID, c.ServiceName]}
      health={(c) => [c.status]}
      columns={[
        { title: 'Check', cell: (c) => <CheckDetails check={c} history={history} /> },
        {
          title: 'Applies to',
          class: 'end',
          cell: (c) =>
            c.ServiceID ? <a href={href('services', c.ServiceName, 'instances', c.Node, c.ServiceID)}>{c.ServiceID}</a> : 'Node',
        },
      ]}
      empty={<Empty title="No health checks">Without checks, DNS and the health API assume a passing status.</Empty>}
    />
  );
}
