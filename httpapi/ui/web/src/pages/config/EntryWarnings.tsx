import { request } from '../../api/client';
import { useQuery } from '../../api/useQuery';
import { settings } from '../../app/settings';
import { Warnings } from '../../components/Warnings';
import { entryPath } from './entries';

interface Review {
  Warnings?: string[] | null;
}

// An entry is written in the primary datacenter, and reaches the others later.
const params = () => ({ warnings: true, dc: settings.PrimaryDatacenter });

/** Reports whether the user should see the page of an entry that was just saved. If the request fails, that page repeats it. */
export const needsReview = (kind: string, name: string) =>
  request<Review>(entryPath(kind, name), { params: params() }).then(
    (review) => Boolean(review.Warnings?.length),
    () => true,
  );

/** Lists what `lictor config write` warns of in the stored entry. It reads once, so its key must change with the entry. */
export function EntryWarnings({ kind, name }: { kind: string; name: string }) {
  const { data } = useQuery<Review | null>(entryPath(kind, name), { params: params(), optional: true, stopIfDenied: true });
  return <Warnings title={`The saved ${kind} entry needs review`} warnings={data?.Warnings} />;
}
