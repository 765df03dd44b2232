import { useEffect, useState } from 'preact/hooks';
import { send, toAPIError } from '../../api/client';
import { sleep } from '../../api/live';
import type { Query } from '../../api/useQuery';
import { kvPath } from './store';

export interface Match {
  Key: string;
  /** The line of the first match in the value, or 0 if only the name matches. */
  Line: number;
  Excerpt: string;
}

interface Results {
  Matches: Match[];
  /** Set if the server's result limit or time limit ended the search. */
  Next: string;
}

/** A search reads every value, so it waits for a pause in typing. */
const typingPause = 250;

/** Searches names and values on the server, once. An empty text sends no request. */
export function useSearch(folder: string, text: string) {
  const [state, setState] = useState<Query<Results> & { text?: string }>({});
  const [further, setFurther] = useState<{ text: string; from: Results }>();
  const from = further?.text === text ? further.from : undefined;
  useEffect(() => {
    if (!text) return;
    const controller = new AbortController();
    const { signal } = controller;
    async function search() {
      await sleep(from ? 0 : typingPause, signal);
      const response = await send(kvPath(folder, '/v1/kv-search/'), {
        params: { q: text, after: from?.Next },
        signal,
        allowStale: true,
      });
      const { Matches, Next } = (await response.json()) as Results;
      const filtered = response.headers.has('X-Consul-Results-Filtered-By-ACLs');
      if (!signal.aborted)
        setState((last) => ({
          text,
          data: { Matches: [...(from?.Matches ?? []), ...Matches], Next },
          filtered: filtered || (from && last.filtered),
        }));
    }
    search().catch((error) => signal.aborted || setState({ text, data: from, error: toAPIError(error) }));
    return () => controller.abort();
  }, [folder, text, from]);
  useEffect(() => () => setFurther(undefined), [text]);
  const query: Query<Results> = state.text === text ? state : {};
  const { data, error } = query;
  return {
    ...query,
    busy: !error && from !== undefined && from.Next === data?.Next,
    searchFurther: () => data && setFurther({ text, from: { ...data } }),
    /** Drops a deleted key from the results. */
    drop: (key: string) =>
      setState((last) => ({
        ...last,
        data: last.data && { ...last.data, Matches: last.data.Matches.filter(({ Key }) => Key !== key) },
      })),
  };
}
