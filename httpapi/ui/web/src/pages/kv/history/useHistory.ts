import { APIError } from '../../../api/client';
import { useQuery, type Query } from '../../../api/useQuery';
import { parseWithFlags } from '../flags';
import { isDotKey, kvPath, type Entry } from '../store';
import type { History } from './api';

function parse(text: string) {
  const history = parseWithFlags<History | Entry[]>(text);
  if (Array.isArray(history)) throw new Error('This agent does not support KV history. Upgrade it.');
  return history;
}

/** Follows a key's history without rounding its flags. */
export function useHistory(key: string): Query<History> {
  const query = useQuery(isDotKey(key) ? null : kvPath(key), { params: { history: true }, blocking: true, parse });
  if (!isDotKey(key)) return query;
  return { error: new APIError(400, `A browser cannot request the history of the key "${key}". Use the lictor kv command.`) };
}
