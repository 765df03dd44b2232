import { useQueryParam } from '../app/router';
import type { Column } from '../components/Table';
import { compareNames } from './compareNames';

export interface SortableColumn<T> extends Column<T> {
  /** Makes the header sort the rows by this value. */
  sortKey?: (row: T) => string | number;
}

const compare = (a: string | number, b: string | number) =>
  typeof a === 'number' && typeof b === 'number' ? a - b : compareNames(String(a), String(b));

/** Puts the tags of every row of a list in the same order. */
export const sortedTags = (tags?: string[] | null) => tags?.toSorted(compareNames) ?? [];

const nameOf = ({ title }: { title: string }) => title.toLowerCase().replaceAll(' ', '-');

/** Sorts rows by the column in the URL's `sort` parameter, descending if it has a leading minus. Ties keep their order. */
export function useSorting<T>(rows: T[], columns: SortableColumn<T>[]) {
  const [sort, setSort] = useQueryParam('sort');
  const descending = sort.startsWith('-');
  const active = columns.find((column) => nameOf(column) === sort.replace(/^-/, ''));
  const key = active?.sortKey;
  function header(column: SortableColumn<T>): Column<T>['sort'] {
    if (!column.sortKey) return undefined;
    if (column !== active) return { onClick: () => setSort(nameOf(column)) };
    // The third click returns to the list's own order.
    return { order: descending ? 'descending' : 'ascending', onClick: () => setSort(descending ? '' : `-${sort}`) };
  }
  return {
    rows: key ? rows.toSorted((a, b) => (descending ? -1 : 1) * compare(key(a), key(b))) : rows,
    columns: columns.map((column) => ({ ...column, sort: header(column) })),
  };
}
