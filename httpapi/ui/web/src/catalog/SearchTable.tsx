import type { ComponentChildren, ComponentProps } from 'preact';
import { useQueryParam } from '../app/router';
import { matches, Search } from '../components/Form';
import { Empty } from '../components/States';
import { Table } from '../components/Table';
import { tally, type Status } from './health';
import { useSorting, type SortableColumn } from './sorting';
import { StatusSelect } from './Status';
import './catalog.css';

type Props<T> = Omit<ComponentProps<typeof Table<T>>, 'columns'> & {
  columns: SortableColumn<T>[];
  terms: (row: T) => (string | string[] | null | undefined)[];
  /** The statuses under which the health filter lists a row. Without it there is no such filter. */
  health?: (row: T) => Status[];
  /** More controls for the toolbar. */
  children?: ComponentChildren;
};

/** A table with a search, a health filter and a sort order, which are kept in the URL. */
export function SearchTable<T>({ terms, health, children, rows, columns, empty, ...table }: Props<T>) {
  const [search, setSearch] = useQueryParam('filter');
  const [status, setStatus] = useQueryParam('status');
  const noun = table.label.toLowerCase();
  const found = search ? rows.filter((row) => matches(search, ...terms(row))) : rows;
  const shown = health && status ? found.filter((row) => health(row).some((s) => status.split(',').includes(s))) : found;
  const sorted = useSorting(shown, columns);
  if (rows.length === 0 && !children) return <>{empty}</>;
  return (
    <>
      <div class="row">
        <Search label={`Search ${noun}`} value={search} onChange={setSearch} />
        {health && (
          <StatusSelect counts={tally(found.flatMap((row) => [...new Set(health(row))]))} value={status} onChange={setStatus} />
        )}
        {children}
      </div>
      <Table
        {...table}
        {...sorted}
        empty={rows.length ? <Empty title={`No ${noun} match`}>Change the search or the filters.</Empty> : empty}
      />
    </>
  );
}
