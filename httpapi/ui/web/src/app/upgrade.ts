import { request } from '../api/client';
import { warn } from '../components/Warnings';
import { route } from './router';

/** Returns the oldest release that a datacenter can roll back to. It is unknown without operator:read, or without a leader. */
const oldestRelease = (dc: string) =>
  request<{ OldestRelease: string }>('/v1/operator/upgrade', { params: { dc }, timeout: 1000 }).then(
    (status) => status.OldestRelease,
    () => undefined,
  );

/** Runs a write that may be the first use of a server feature, and warns if it ended the rollback to an older release. */
export async function warnIfRollbackEnds<T>(write: () => Promise<T>) {
  const { dc } = route.peek();
  const before = await oldestRelease(dc);
  if (route.peek().dc !== dc) throw new Error('Nothing was saved, because another datacenter was selected.');
  const result = await write();
  const after = before && (await oldestRelease(dc));
  if (after && after !== before)
    warn(
      `The servers of ${dc} can no longer be rolled back to ${before}. The oldest release that can read their data is now ${after}.`,
    );
  return result;
}
