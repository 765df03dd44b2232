import { useState } from 'preact/hooks';
import type { Params } from '../../api/client';
import { useQuery } from '../../api/useQuery';
import { useQueryParam } from '../../app/router';
import { matches, Search } from '../../components/Form';
import { Empty, QueryState } from '../../components/States';
import { Table } from '../../components/Table';
import { itemHref, type Kind } from './kind';
import type { Item, Token } from './types';

interface Props<T extends Item> {
  kind: Kind<T>;
  /** Selects the objects related to another one. */
  params?: Params;
  emptyText?: string;
}

const secretOf = (item: Item) => (item as Partial<Token>).SecretID;

export function ItemList<T extends Item>({ kind, params, emptyText = kind.purpose }: Props<T>) {
  const query = useQuery<T[]>(`/v1/acl/${kind.plural}`, { params, blocking: true });
  const inURL = useQueryParam('filter');
  const inPage = useState('');
  // Users paste a secret to find its token, and that must not reach the browser's history. Related lists share one URL.
  const [search, setSearch] = kind.singular === 'token' || params ? inPage : inURL;
  const nouns = kind.title.toLowerCase();
  const nameCell = (item: T) => (
    <>
      <a href={itemHref(kind.plural, kind.id(item))}>{kind.name(item)}</a>
      {item.Description !== kind.name(item) && <div class="muted">{item.Description}</div>}
    </>
  );
  // Only a whole secret matches, because a short search would find parts of many by chance.
  const found = (item: T) =>
    secretOf(item)?.toLowerCase() === search.trim().toLowerCase() ||
    matches(search, kind.id(item), kind.name(item), item.Description, kind.searchText?.(item));
  const hidesSecrets = query.data?.some((item) => secretOf(item) === '<hidden>');
  return (
    <QueryState query={query}>
      {(items) =>
        items.length === 0 ? (
          <Empty title={`No ${nouns}`}>{emptyText}</Empty>
        ) : (
          <>
            <Search label={`Search ${nouns}`} value={search} onChange={setSearch} />
            <Table
              label={kind.title}
              rows={items.filter(found).sort((a, b) => kind.name(a).localeCompare(kind.name(b)))}
              rowKey={kind.id}
              columns={[{ title: 'Name', cell: nameCell }, ...kind.columns]}
              empty={
                <Empty title={`No ${nouns} match`}>
                  {hidesSecrets ? 'Secrets are not searched, because your token lacks acl:write.' : 'Try a shorter search.'}
                </Empty>
              }
            />
          </>
        )
      }
    </QueryState>
  );
}
