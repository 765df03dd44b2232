import { useEffect, useRef, useState } from 'preact/hooks';
import type { Params } from '../api/client';
import { useQuery, type Query } from '../api/useQuery';
import { useQueryParam } from '../app/router';
import { statuses, type Counts } from './health';

export const pageSize = 50;

/** A search can make a server scan the catalog, so it waits for a pause in typing. */
const searchDelay = 200;

/** Describes the whole list that a page is a part of. */
export interface PageCounts {
  /** Rows before the search and the health filter. */
  Total: number;
  /** Rows after both, on all pages. */
  Matches: number;
  /** Rows after the search, by status. */
  Statuses: Counts;
}

export interface Paging {
  offset: number;
  setOffset: (offset: number) => void;
}

interface Options {
  params?: Params;
  /** The values of the `sort` parameter that the list accepts. Undefined means that no list is shown, so nothing is paged. */
  sortKeys?: string[];
  /** The minimum interval between requests in milliseconds. */
  poll?: number;
}

/** Removes the values that the server would refuse from a comma-separated list in a bookmark. */
export const knownValues = (list: string, known: readonly string[]) =>
  list
    .split(',')
    .filter((value) => known.includes(value))
    .join(',') || undefined;

function useDelayed(value: string) {
  const [delayed, setDelayed] = useState(value);
  useEffect(() => {
    const timer = setTimeout(() => setDelayed(value), value ? searchDelay : 0);
    return () => clearTimeout(timer);
  }, [value]);
  return value && delayed;
}

/**
 * Follows one page of a list that the server searches and sorts by the parameters in the URL. It holds the page's connection.
 * The last result stays until the next one arrives, so that the search box keeps its focus.
 */
export function usePage<T extends PageCounts>(path: string, { params, sortKeys, poll }: Options): Query<T> & Paging {
  const search = useDelayed(useQueryParam('filter')[0]);
  const [status] = useQueryParam('status');
  const [sort] = useQueryParam('sort');
  const selection = {
    ...params,
    ...(sortKeys && {
      search: search || undefined,
      status: knownValues(status, statuses),
      sort: sortKeys.includes(sort.replace(/^-/, '')) && sort,
    }),
  };
  const [page, setPage] = useQueryParam('page');
  const offset = /^[1-9]\d{0,6}$/.test(page) ? (Number(page) - 1) * pageSize : 0;
  const setOffset = (next: number) => setPage(next ? String(next / pageSize + 1) : '');
  const query = useQuery<T>(path, { params: { ...selection, offset: offset || undefined }, blocking: true, main: true, poll });
  const matches = query.data?.Matches;
  useEffect(() => {
    // The list can shrink until the page is beyond its end.
    const lastOffset = matches === undefined ? offset : Math.max(0, Math.ceil(matches / pageSize) - 1) * pageSize;
    if (offset > lastOffset) setOffset(lastOffset);
  });
  const last = useRef<Query<T>>({});
  if (query.data || query.error?.status === 403) last.current = query;
  const { data, filtered, updated } = last.current;
  return { data, filtered, updated, error: query.error, offset, setOffset };
}
