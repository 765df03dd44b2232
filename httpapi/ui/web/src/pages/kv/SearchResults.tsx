import type { ComponentChildren } from 'preact';
import { count } from '../../components/format';
import { Empty, QueryState } from '../../components/States';
import { Table } from '../../components/Table';
import { keyHref } from './paths';
import type { Match, useSearch } from './useSearch';

function Excerpt({ match: { Line, Excerpt }, text }: { match: Match; text: string }) {
  if (!Line) return <span class="muted">Only the name matches</span>;
  const found = new RegExp(text.replace(/[\\^$.*+?()[\]{}|]/g, '\\$&'), 'iu').exec(Excerpt);
  return (
    <>
      <small>Line {Line}: </small>
      <code class="kv-excerpt">
        {found ? (
          <>
            {Excerpt.slice(0, found.index)}
            <mark>{found[0]}</mark>
            {Excerpt.slice(found.index + found[0].length)}
          </>
        ) : (
          Excerpt
        )}
      </code>
    </>
  );
}

interface Props {
  folder: string;
  text: string;
  search: ReturnType<typeof useSearch>;
  actions: (key: string) => ComponentChildren;
}

export function SearchResults({ folder, text, search, actions }: Props) {
  return (
    <QueryState query={search}>
      {({ Matches, Next }) => (
        <>
          <Table
            label="Search results"
            rows={Matches}
            rowKey={({ Key }) => Key}
            pageSize={Infinity}
            empty={!Next && <Empty title="No key matches the search" />}
            columns={[
              {
                title: 'Name',
                cell: ({ Key }) => (
                  <a class="kv-name" href={keyHref(Key)}>
                    {Key.slice(folder.length) || '(value of this folder)'}
                  </a>
                ),
              },
              { title: 'Match in the value', cell: (match) => <Excerpt match={match} text={text} /> },
              { title: 'Actions', class: 'end kv-actions', cell: ({ Key }) => actions(Key) },
            ]}
          />
          {Next && (
            <div class="row spread">
              <span class="muted kv-name">
                {count(Matches.length, 'match', 'matches')} so far. The search reached its limit at <code>{Next}</code>.
              </span>
              <button disabled={search.busy} onClick={search.searchFurther}>
                Search further
              </button>
            </div>
          )}
        </>
      )}
    </QueryState>
  );
}
