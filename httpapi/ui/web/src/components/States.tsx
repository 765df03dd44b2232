import type { ComponentChildren } from 'preact';
import { useEffect, useRef } from 'preact/hooks';
import type { APIError } from '../api/client';
import type { Query } from '../api/useQuery';
import { Denied } from '../auth/Denied';
import { formatTime } from './format';
import { Page } from './Page';
import { usePlacedError } from './Refusal';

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
  const ref = useRef<HTMLDivElement>(null);
  const message = error?.message;
  const placed = usePlacedError();
  // A long dialog can be submitted without scrolling to its end, where the error appears.
  useEffect(() => {
    if (ref.current?.closest('dialog')) ref.current.scrollIntoView({ block: 'nearest' });
  }, [message]);
  if (!error || error === placed) return null;
  // The agent's checks of Host and Origin also give 403, but another token does not help.
  const denied = error.status === 403 && !error.message.includes('http_config.');
  return (
    <div ref={ref}>
      {denied ? (
        <Denied error={error} />
      ) : (
        <div class="notice critical" role="alert">
          {message}
        </div>
      )}
    </div>
  );
}

/** Marks what follows it as old: see the `outdated` class. */
function Outdated({ error, updated }: { error: APIError; updated?: number }) {
  return (
    <div class="notice warning outdated" role="alert">
      <strong>{updated ? `Not updated since ${formatTime(updated)}` : 'This data may be out of date'}</strong>
      {error.message}
    </div>
  );
}

export function Loading() {
  return (
    <p class="loading" aria-busy="true">
      Loading…
    </p>
  );
}

/** Renders a query's result, its error or a loading indicator. */
export function QueryState<T>({ query, children }: { query: Query<T>; children: (data: T) => ComponentChildren }) {
  return (
    <>
      {query.error && query.error.status !== 403 && query.data !== undefined ? (
        <Outdated error={query.error} updated={query.updated} />
      ) : (
        <ErrorNotice error={query.error} />
      )}
      {query.data !== undefined ? children(query.data) : !query.error && <Loading />}
      {query.filtered && <p class="muted">ACLs hide some results from your token.</p>}
    </>
  );
}
