import type { ComponentChildren } from 'preact';
import type { Query } from '../../api/useQuery';
import { Card } from '../../components/Page';
import { QueryState } from '../../components/States';

interface Props<T> {
  title: string;
  query: Query<T>;
  /** The ACL permission to name if the query is denied. */
  needs: string;
  children: (data: T) => ComponentChildren;
}

/** A card that fails on its own. It drops its data on errors, because outdated health would mislead. */
export function QueryCard<T>({ title, query, needs, children }: Props<T>) {
  return (
    <Card title={title}>
      {!query.error ? (
        <QueryState query={query}>{children}</QueryState>
      ) : query.error.status === 403 ? (
        <p class="muted">
          Needs a token with <code>{needs}</code>.
        </p>
      ) : (
        <details class="muted">
          <summary>Unavailable</summary>
          {query.error.message}
        </details>
      )}
    </Card>
  );
}
