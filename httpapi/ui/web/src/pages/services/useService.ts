import { apiPath } from '../../api/client';
import type { Counts } from '../../catalog/health';
import type { Entry, Upstream } from '../../catalog/types';
import { usePage, type PageCounts, type Paging } from '../../catalog/usePage';

export type List = 'instances' | 'proxies' | 'tags' | 'upstreams';

/** The result of /v1/internal/ui/service/NAME. Only the rows of `List` are set. */
export interface Details extends PageCounts {
  Kind: string;
  ProxyFor: string;
  Sidecar: string;
  Health: Counts;
  ProxyCount: number;
  SidecarCount: number;
  SyncedNodes: string[];
  List: List | '';
  Entries: Entry[] | null;
  Tags: { Value: string; Meta: boolean; Instances: number }[] | null;
  Upstreams: Upstream[] | null;
}

export interface ListProps {
  details: Details;
  paging: Paging;
}

export const instanceCount = ({ Health }: Details) => Object.values(Health).reduce((sum, count) => sum + count, 0);

const entryKeys = ['instance', 'health', 'node', 'address'];
const sortKeys: Record<List, string[]> = { instances: entryKeys, proxies: entryKeys, tags: [], upstreams: [] };

/** Follows the totals of a service, and a page of one of its lists. */
export const useService = (name: string, list?: List) =>
  usePage<Details>(apiPath`/v1/internal/ui/service/${name}`, { params: { list }, sortKeys: list && sortKeys[list] });
