import { apiPath } from '../../api/client';
import { href } from '../../app/router';
import type { Permission } from '../../auth/permissions';
import { count } from '../../components/format';

export interface Failover {
  NearestN?: number;
  Datacenters?: string[] | null;
  Targets?: { Datacenter?: string; Peer?: string }[] | null;
}

export interface ServiceQuery {
  Service: string;
  Near: string;
  OnlyPassing: boolean;
  Connect: boolean;
  Failover: Failover;
  Tags?: string[] | null;
  IgnoreCheckIDs?: string[] | null;
  NodeMeta?: Record<string, string> | null;
  ServiceMeta?: Record<string, string> | null;
}

export interface PreparedQuery {
  ID: string;
  Name: string;
  Session: string;
  Token: string;
  Template: { Type: string; Regexp: string; RemoveEmptyTags: boolean };
  Service: ServiceQuery;
  DNS: { TTL: string };
  ModifyIndex?: number;
}

export const emptyQuery: PreparedQuery = {
  ID: '',
  Name: '',
  Session: '',
  Token: '',
  Template: { Type: '', Regexp: '', RemoveEmptyTags: false },
  Service: { Service: '', Near: '', OnlyPassing: false, Connect: false, Failover: {} },
  DNS: { TTL: '' },
};

/** The API returns this in place of a query's token to callers without acl:write. */
export const hiddenToken = '<hidden>';

export const queryPath = (id: string) => apiPath`/v1/query/${id}`;

export const breadcrumbs = () => [{ title: 'Prepared queries', href: href('queries') }];

export const queryTitle = (query: PreparedQuery) => query.Name || (query.Template.Type ? 'Catch-all template' : query.ID);

export const describeFailover = ({ NearestN, Datacenters, Targets }: Failover) =>
  [
    NearestN && count(NearestN, 'nearest datacenter'),
    Datacenters,
    Targets?.map(({ Datacenter, Peer }) => (Peer ? `peer ${Peer}` : Datacenter)),
  ]
    .flat()
    .filter(Boolean)
    .join(', ') || 'None';

/** A query with only a session is protected by its ID alone. */
export const writePermissions = (query: PreparedQuery): Permission[] =>
  query.Name || query.Template.Type ? [['query', 'write', query.Name]] : [];
