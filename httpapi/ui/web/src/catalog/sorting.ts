import { useQueryParam } from '../app/router';
import type { Column } from '../components/Table';
import { compareNames } from './compareNames';

export interface SortableColumn<T> extends Column<T> {
  /** Makes the header sort the rows by this value. In a PagedTable, the server sorts, and `true` suffices. */
  sortKey?: ((row: T) => string | number) | true;
  /** The value of the `sort` parameter. The default is derived from the title. */
  sortName?: string;
}

const compare = (a: string | number, b: string | number) =>
  typeof a === 'number' && typeof b === 'number' ? a - b : compareNames(String(a), String(b));

/** Puts the tags of every row of a list in the same order. */
export const sortedTags = (tags?: string[] | null) => tags?.toSorted(compareNames) ?? [];

const nameOf = ({ title, sortName }: { title: string; sortName?: string }) =>
  sortName ?? title.toLowerCase().replaceAll(' ', '-');

/** Makes the headers of sortable columns set the URL's `sort` parameter. A leading minus means descending order. */
export function useSortHeaders<T>(columns: SortableColumn<T>[]) {
  const [sort, setSort] = useQueryParam('sort');
  const descending = sort.startsWith('-');
  function header(column: SortableColumn<T>): Column<T>['sort'] {
    if (!column.sortKey) return undefined;
    if (nameOf(column) !== sort.replace(/^-/, '')) return { onClick: () => setSort(nameOf(column)) };
    // The third click returns to the list's own order.
    return { order: descending ? 'descending' : 'ascending', onClick: () => setSort(descending ? '' : `-${sort}`) };
  }
  return columns.map((column) => ({ ...column, sort: header(column) }));
}

/** Sorts rows by the column in the URL's `sort` parameter. Ties keep their order. */
export function useSorting<T>(rows: T[], columns: SortableColumn<T>[]) {
  const headers = useSortHeaders(columns);
  const active = headers.find((column) => column.sort?.order);
  const key = active?.sortKey;
  const sign = active?.sort?.order === 'descending' ? -1 : 1;
  return { rows: typeof key === 'function' ? rows.toSorted((a, b) => sign * compare(key(a), key(b))) : rows, columns: headers };
}
