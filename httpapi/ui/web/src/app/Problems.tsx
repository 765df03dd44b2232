import { useQuery } from '../api/useQuery';
import { count, formatTime } from '../components/format';
import { hrefIn } from './router';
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
  NeedsAction: boolean;
  /** The code of another listed problem that explains this one. */
  CausedBy?: string;
}

/** The problems that share a code. `needsAction` is the condition of the alert LictorAgentProblem. */
export type ProblemGroup = Problem & { subjects: Problem[]; needsAction: boolean };

/** Polls the problems of the agent that serves the UI. They keep the agent's order. It returns none if the request fails. */
export function useProblems(): ProblemGroup[] {
  const { data, error } = useQuery<Problem[]>('/v1/agent/problems', { poll: 3000, stopIfDenied: true, urgent: true });
  if (error || !data) return [];
  return data
    .filter((problem) => problem === data.find(({ Code }) => Code === problem.Code))
    .map((first) => {
      const subjects = data.filter(({ Code }) => Code === first.Code);
      return { ...first, subjects, needsAction: subjects.some((p) => p.NeedsAction && p.Persistent && !p.CausedBy) };
    });
}

/** Splits lists of the form "2 errors occurred: * first * second", which the agent has put on one line. */
const errorLines = (text: string) =>
  /errors? occurred: \* /.test(text) ? text.split(/ ?\d+ errors? occurred: \* | \* /).filter(Boolean) : [text];

function Errors({ problems }: { problems: Problem[] }) {
  return (
    <ul>
      {problems.flatMap(({ Subject, Error }) =>
        errorLines(Error).map((line, i) => (
          <li key={`${Subject}/${i}`}>
            {Subject && `${Subject}: `}
            <code>{line}</code>
          </li>
        )),
      )}
    </ul>
  );
}

/** Each advice follows the errors that it is for, because a step that is right for one subject can harm another. */
function Entry({ group }: { group: ProblemGroup }) {
  const { Code, Summary, CausedBy, subjects, needsAction } = group;
  const failures = subjects.reduce((sum, { Count }) => sum + Count, 0);
  const since = formatTime(Math.min(...subjects.map(({ Since }) => Date.parse(Since))));
  const last = formatTime(Math.max(...subjects.map(({ Last }) => Date.parse(Last))));
  return (
    <div>
      <strong class={needsAction ? 'needs-action' : undefined}>{Summary.charAt(0).toUpperCase() + Summary.slice(1)}</strong>
      {[...Map.groupBy(subjects, ({ Advice }) => Advice)].map(([advice, problems]) => (
        <div key={advice}>
          <Errors problems={problems} />
          {!CausedBy && <p>{advice}</p>}
        </div>
      ))}
      <small>
        <code>{Code}</code>, {needsAction && 'needs action, '}
        {failures > 1 ? `${count(failures, 'time')} since ${since}, last` : 'once'} on {last}
      </small>
    </div>
  );
}

/** Lists what keeps failing on the agent. Problems that another one explains are collapsed. */
export function Problems({ groups }: { groups: ProblemGroup[] }) {
  if (!groups.length) return null;
  const entry = (group: ProblemGroup) => <Entry key={group.Code} group={group} />;
  const effects = groups.filter((group) => group.CausedBy);
  const title = `Problems on ${settings.Node}`;
  return (
    <section class="card notice problems" aria-label={title}>
      <span class="muted">{title}</span>
      {groups.filter((group) => !group.CausedBy).map(entry)}
      {effects.length > 0 && (
        <details>
          <summary>{count(effects.length, 'resulting problem')}</summary>
          {effects.map(entry)}
        </details>
      )}
    </section>
  );
}

/** Leads to the panel from another page. `total` is the number of codes that need action. */
export function ProblemsLink({ total }: { total: number }) {
  return (
    <a href={hrefIn(settings.Datacenter, 'overview')}>
      {count(total, 'problem')} on {settings.Node} {total === 1 ? 'needs' : 'need'} action
    </a>
  );
}
