import type { ComponentChildren } from 'preact';
import type { APIError } from '../api/client';
import type { Query } from '../api/useQuery';
import { Denied } from '../auth/Denied';
import { Page } from './Page';

export function Empty({ title, children }: { title: string; children?: ComponentChildren }) {
  return (
    <div class="empty">
      <strong>{title}</strong>
      {children && <div class="muted">{children}</div>}
    </div>
  );
}

export function NotFound() {
  return (
    <Page title="Page not found">
      <Empty title="This address does not name a page">Choose a section from the menu.</Empty>
    </Page>
  );
}

export function ErrorNotice({ error }: { error?: APIError }) {
  if (error?.status === 403) return <Denied error={error} />;
  return (
    error && (
      <div class="notice critical" role="alert">
        {error.message}
      </div>
    )
  );
}

/** Renders a query's result, its error or a loading indicator. */
export function QueryState<T>({ query, children }: { query: Query<T>; children: (data: T) => ComponentChildren }) {
  return (
    <>
      <ErrorNotice error={query.error} />
      {query.data !== undefined
        ? children(query.data)
        : !query.error && (
            <p class="loading" aria-busy="true">
              Loading…
            </p>
          )}
      {query.filtered && <p class="muted">ACLs hide some results from your token.</p>}
    </>
  );
}
