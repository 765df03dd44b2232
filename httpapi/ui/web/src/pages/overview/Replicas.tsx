import { useRef } from 'preact/hooks';
import { ifLeader, leaderless } from '../../api/outage';
import { useQuery } from '../../api/useQuery';
import { formatTime } from '../../components/format';

interface Report {
  Status: string;
  Time: string;
  Servers: { ID: string; Name: string; Status: string; Tables?: string[]; Stopped: boolean; Detail?: string }[];
}

/** Warns if the latest replica verification found a difference. It shows nothing otherwise, also without permission. */
export function Replicas() {
  const query = useQuery<Report>(ifLeader('/v1/operator/verify'), { poll: 15_000, stopIfDenied: true });
  // The last report stays during an outage, which a server that was told to stop may have caused.
  const last = useRef<Report>(undefined);
  if (!leaderless.value) last.current = query.data;
  const data = last.current;
  if (data?.Status !== 'different') return null;
  return (
    <div class="notice critical" role="alert">
      <strong>Replica verification found a difference</strong>
      {data.Servers.filter((server) => server.Status === 'different').map(({ ID, Name, Tables, Stopped, Detail }) => (
        <span key={ID}>
          {Name} differs in {Tables?.join(', ')}.{' '}
          {Stopped ? 'It was told to stop, and resyncs at its next start.' : `It keeps running: ${Detail ?? ''}.`}
        </span>
      ))}
      <span>
        Checked <time dateTime={data.Time}>{formatTime(data.Time)}</time>. Run <code>lictor operator verify</code> to check again.
      </span>
    </div>
  );
}
