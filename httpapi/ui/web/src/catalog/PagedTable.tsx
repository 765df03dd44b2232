import type { ComponentChildren, ComponentProps } from 'preact';
import { useQueryParam } from '../app/router';
import { Search } from '../components/Form';
import { Empty } from '../components/States';
import { Table } from '../components/Table';
import { useSortHeaders, type SortableColumn } from './sorting';
import { StatusSelect } from './Status';
import { pageSize, type PageCounts, type Paging } from './usePage';
import './catalog.css';

type Props<T> = Omit<ComponentProps<typeof Table<T>>, 'columns'> & {
  columns: SortableColumn<T>[];
  counts: PageCounts;
  paging: Paging;
  /** Shows the health filter. */
  health?: boolean;
  healthTitles?: ComponentProps<typeof StatusSelect>['titles'];
  /** More controls for the toolbar. */
  children?: ComponentChildren;
};

function Pages({ label, matches, paging: { offset, setOffset } }: { label: string; matches: number; paging: Paging }) {
  if (matches <= pageSize) return null;
  const end = Math.min(offset + pageSize, matches);
  return (
    <nav class="row end" aria-label={`Pages of ${label}`}>
      <span class="muted">
        {(offset + 1).toLocaleString()} to {end.toLocaleString()} of {matches.toLocaleString()}
      </span>
      <button disabled={offset === 0} onClick={() => setOffset(offset - pageSize)}>
        Previous
      </button>
      <button disabled={end === matches} onClick={() => setOffset(end)}>
        Next
      </button>
    </nav>
  );
}

/** A SearchTable for the result of usePage. */
export function PagedTable<T>({ counts, paging, health, healthTitles, children, columns, empty, ...table }: Props<T>) {
  const [search, setSearch] = useQueryParam('filter');
  const [status, setStatus] = useQueryParam('status');
  const headers = useSortHeaders(columns);
  const noun = table.label.toLowerCase();
  if (counts.Total === 0 && !children) return <>{empty}</>;
  return (
    <>
      <div class="row">
        <Search label={`Search ${noun}`} value={search} onChange={setSearch} />
        {health && <StatusSelect counts={counts.Statuses} titles={healthTitles} value={status} onChange={setStatus} />}
        {children}
      </div>
      <Table
        {...table}
        columns={headers}
        empty={counts.Total ? <Empty title={`No ${noun} match`}>Change the search or the filters.</Empty> : empty}
      />
      <Pages label={noun} matches={counts.Matches} paging={paging} />
    </>
  );
}
