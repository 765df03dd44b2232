import type { ComponentChildren } from 'preact';
import { useErrorBoundary, useState } from 'preact/hooks';
import { Page } from '../components/Page';
import { route, type Route } from './router';

/** Replaces a page that failed to render, until the next navigation. */
export function ErrorBoundary({ children }: { children: ComponentChildren }) {
  const [failure, setFailure] = useState<{ at: Route; message: string }>();
  useErrorBoundary((error) => {
    reportError(error);
    setFailure({ at: route.peek(), message: String(error) });
  });
  if (failure?.at !== route.value) return <>{children}</>;
  return (
    <Page title="This page failed to render" actions={<button onClick={() => location.reload()}>Reload</button>}>
      <div class="notice critical" role="alert">
        {failure.message}
      </div>
    </Page>
  );
}
