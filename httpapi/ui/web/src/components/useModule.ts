import { useEffect, useState } from 'preact/hooks';
import { APIError } from '../api/client';
import type { Query } from '../api/useQuery';

/** Loads code on demand. `load` must be the same function on every render. */
export function useModule<T>(load: () => Promise<T>) {
  const [state, setState] = useState<Query<T>>({});
  useEffect(() => {
    load().then(
      (data) => setState({ data }),
      () => setState({ error: new APIError(0, 'Failed to load this part of the UI. Reload the page.') }),
    );
  }, [load]);
  return state;
}
