import type { ComponentChildren } from 'preact';
import { useLayoutEffect } from 'preact/hooks';
import { setOutageShown } from '../api/connection';
import { leaderless } from '../api/outage';
import { useQuery, type Query } from '../api/useQuery';
import { formatTime } from '../components/format';
import { Empty } from '../components/States';
import { hrefIn, route } from './router';
import { settings } from './settings';

function describeOutage({ data, error, updated }: Query<string>, dc: string) {
  const age = updated ? `This page was last updated on ${formatTime(updated)}.` : 'Data may be out of date.';
  if (error && [0, 502, 504].includes(error.status))
    return { title: `Agent ${settings.Node} is unreachable`, age, advice: error.message, tone: 'warning' };
  const advice = (
    <>
      Run <code>lictor troubleshoot leader</code> in {dc} to find the cause.
    </>
  );
  if (error && error.status >= 500) return { title: `The servers of ${dc} are unreachable`, age, advice, error };
  if (data === '')
    return { title: `Datacenter ${dc} has no leader`, age: 'This page shows stale data, which may be out of date.', advice };
}

interface Props {
  datacenters?: string[];
  /** Shown in the banner, or in its place if there is no outage. */
  problemsLink: ComponentChildren;
  children: ComponentChildren;
}

/** Explains an outage above the page. The page stays mounted, so that unsaved input survives. */
export function ClusterStatus({ datacenters, problemsLink, children }: Props) {
  const { dc, section } = route.value;
  const leader = useQuery<string>('/v1/status/leader', { poll: 3000, urgent: true });
  const unknown = leader.data === undefined && dc !== settings.Datacenter && datacenters?.includes(dc) === false;
  const outage = describeOutage(leader, dc);
  const noLeader = leader.data === '';
  useLayoutEffect(() => {
    leaderless.value = noLeader;
    return () => void (leaderless.value = false);
  }, [noLeader]);
  const outageShown = outage !== undefined;
  const serversError = outage?.error;
  useLayoutEffect(() => setOutageShown(outageShown, serversError), [outageShown, serversError]);
  const problemsNotice = problemsLink && <p class="notice critical problems">{problemsLink}</p>;
  if (unknown) {
    return (
      <div class="stack">
        {problemsNotice}
        <h1>Unknown datacenter</h1>
        <Empty title={`This agent knows no datacenter named ${dc}`}>
          Check the address and WAN federation, or <a href={hrefIn(settings.Datacenter, section)}>go to {settings.Datacenter}</a>.
        </Empty>
      </div>
    );
  }
  return (
    <>
      {outage ? (
        <div class={`notice outage ${outage.tone ?? 'critical'}`} role="alert">
          <strong>{outage.title}</strong>
          <p>
            {outage.age} Changes cannot be saved. The page retries automatically. {outage.advice}
          </p>
          {problemsLink}
        </div>
      ) : (
        problemsNotice
      )}
      {children}
    </>
  );
}
