import { useQuery } from '../api/useQuery';
import { count, formatTime } from '../components/format';
import { settings } from './settings';

interface Problem {
  Code: string;
  Summary: string;
  Subject?: string;
  Error: string;
  Advice: string;
  Since: string;
  Last: string;
  Count: number;
  Persistent: boolean;
  /** The code of another listed problem that explains this one. */
  CausedBy?: string;
}

const key = (problem: Problem) => `${problem.Code}\n${problem.Subject ?? ''}`;

function Entry({ problem }: { problem: Problem }) {
  const { Code, Summary, Subject, Advice, Since, Last, Count } = problem;
  const title = Summary.charAt(0).toUpperCase() + Summary.slice(1);
  return (
    <div>
      <strong>{Subject ? `${title} (${Subject})` : title}</strong>
      <p>
        <code>{problem.Error}</code>
      </p>
      {!problem.CausedBy && <p>{Advice}</p>}
      <small>
        <code>{Code}</code>, {Count > 1 ? `${count(Count, 'time')} since ${formatTime(Since)}, last` : 'once'} on{' '}
        {formatTime(Last)}
      </small>
    </div>
  );
}

/**
 * Lists what keeps failing on the agent that serves the UI, root causes first. It shows nothing if the request fails.
 *
 * It is not part of the overview's module, so that it precedes the outage banner, and so that its request is sent before the
 * overview's requests use up the browser's connections while they wait for a leader.
 */
export function Problems() {
  const { data, error } = useQuery<Problem[]>('/v1/agent/problems', { poll: 3000 });
  if (error || !data?.length) return null;
  const causes = data.filter((problem) => !problem.CausedBy);
  const effects = data.filter((problem) => problem.CausedBy);
  const title = `Problems on ${settings.Node}`;
  return (
    <section class={`notice problems ${data.some((problem) => problem.Persistent) ? 'critical' : 'warning'}`} aria-label={title}>
      <span>{title}</span>
      {causes.map((problem) => (
        <Entry key={key(problem)} problem={problem} />
      ))}
      {effects.length > 0 && (
        <details>
          <summary>{count(effects.length, 'resulting problem')}</summary>
          {effects.map((problem) => (
            <Entry key={key(problem)} problem={problem} />
          ))}
        </details>
      )}
    </section>
  );
}
