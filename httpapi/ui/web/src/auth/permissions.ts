import { useEffect, useState } from 'preact/hooks';
import { request } from '../api/client';
import { token } from '../api/token';
import { settings } from '../app/settings';

/** `write-prefix` needs every name with the prefix to be writable, and `write-any` at least one. */
export type Permission = [
  resource: 'acl' | 'intention' | 'key' | 'mesh' | 'node' | 'operator' | 'peering' | 'query' | 'service' | 'session',
  access: 'read' | 'list' | 'write' | 'write-prefix' | 'write-any',
  name?: string,
];

/** The limit of /v1/internal/acl/authorize. */
const maxBatch = 64;

const queue: { permission: Permission; resolve: (allowed: boolean) => void }[] = [];

async function checkBatch(batch: typeof queue) {
  const decisions = await request<{ Allow: boolean }[]>('/v1/internal/acl/authorize', {
    method: 'POST',
    readOnly: true,
    json: batch.map(({ permission: [Resource, Access, Segment] }) => ({ Resource, Access, Segment })),
  }).catch(() => undefined);
  // If the check fails, the action is offered: trying it shows the cause.
  batch.forEach(({ resolve }, i) => resolve(decisions?.[i]?.Allow ?? true));
}

async function checkQueued() {
  const all = queue.splice(0);
  while (all.length) await checkBatch(all.splice(0, maxBatch));
}

/** Checks that are made at the same time, such as those of a table's rows, share a request. */
const check = (permission: Permission) =>
  new Promise<boolean>((resolve) => {
    if (queue.push({ permission, resolve }) === 1) setTimeout(() => void checkQueued());
  });

/** Reports whether the user's token has all of the permissions, or with `any` one of them. It is undefined until known. */
export function useAllowed(permissions: Permission[], any = false) {
  const key = JSON.stringify(permissions);
  const secret = token.value;
  const [state, setState] = useState<{ key: string; results: boolean[] }>();
  useEffect(() => {
    if (!settings.ACLs) return;
    let current = true;
    void Promise.all((JSON.parse(key) as Permission[]).map(check)).then((results) => current && setState({ key, results }));
    return () => void (current = false);
  }, [key, secret]);
  if (!settings.ACLs) return true;
  if (state?.key === key) return any ? state.results.includes(true) : !state.results.includes(false);
}
