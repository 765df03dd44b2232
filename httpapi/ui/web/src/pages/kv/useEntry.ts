import { useEffect, useState } from 'preact/hooks';
import { refreshPolls } from '../../api/connection';
import { runWhileVisible } from '../../api/live';
import type { Query } from '../../api/useQuery';
import { useWatch } from '../../api/useWatch';
import { readEntry, type Entry } from './store';

/**
 * Follows a key; `data` is null while it does not exist. The watch only triggers a read, because its rows have rounded flags.
 * An error keeps the last entry, so that an open editor keeps its input.
 */
export function useEntry(key: string) {
  const watch = useWatch<{ key: Pick<Entry, 'ModifyIndex'> }>({ key });
  const index = watch.data?.key[0]?.ModifyIndex;
  const [state, setState] = useState<Query<Entry | null>>({});
  useEffect(
    () =>
      runWhileVisible(
        async (signal) => {
          const data = await readEntry(key, { signal, allowStale: true });
          if (signal.aborted) return;
          setState({ data });
          refreshPolls(); // the key's history
        },
        (error) => setState((last) => ({ ...last, error })),
      ),
    [key, index],
  );
  async function refresh() {
    const data = await readEntry(key);
    setState((last) => (data && last.data && last.data.ModifyIndex > data.ModifyIndex ? last : { data }));
  }
  return { data: state.data, error: state.error ?? watch.error, updated: watch.updated, refresh };
}
