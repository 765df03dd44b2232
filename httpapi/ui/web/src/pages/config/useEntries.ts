import { useEffect, useState } from 'preact/hooks';
import { apiPath, send } from '../../api/client';
import { runWhileVisible, sleep } from '../../api/live';
import { useQuery, type Query } from '../../api/useQuery';
import type { Entry } from './entries';
import { kinds } from './kinds';

const pollInterval = 10_000;

async function readAll(signal: AbortSignal) {
  const responses = await Promise.all(
    [...kinds.keys()].map(async (kind) => {
      const response = await send(apiPath`/v1/config/${kind}`, { signal, allowStale: true });
      return {
        entries: (await response.json()) as Entry[] | null,
        filtered: response.headers.has('X-Consul-Results-Filtered-By-ACLs'),
      };
    }),
  );
  return { data: responses.flatMap(({ entries }) => entries ?? []), filtered: responses.some(({ filtered }) => filtered) };
}

/** Follows one kind with a blocking query. Without a kind it polls, because each kind would hold a connection. */
export function useEntries(kind: string): Query<Entry[]> {
  const one = useQuery<Entry[]>(kind ? apiPath`/v1/config/${kind}` : null, { blocking: true });
  const [all, setAll] = useState<Query<Entry[]>>({});
  useEffect(() => {
    if (kind) return;
    return runWhileVisible(
      async (signal) => {
        while (!signal.aborted) {
          setAll({ ...(await readAll(signal)), updated: Date.now() });
          await sleep(pollInterval, signal);
        }
      },
      (error) => setAll((last) => (error.status === 403 ? { error } : { ...last, error })),
    );
  }, [kind]);
  return kind ? one : all;
}
