import { formatDuration, formatTime } from '../../components/format';
import type { History } from './events';
import { instant, timeline, type State, type Subject } from './timeline';
import './history.css';

const day = 24 * 3600_000;

const labels: Record<State, string> = {
  critical: 'critical',
  warning: 'warning',
  maintenance: 'maintenance',
  'sidecar-drained': 'sidecar drained',
  passing: 'passing',
  empty: 'no checks',
  unregistered: 'not registered',
  unknown: 'unknown',
};
const states = Object.keys(labels) as State[];

/** Cuts the timeline to the 24 hours before `now`. */
function lastDay(history: History, subject: Subject, now: number) {
  return timeline(history, subject)
    .map(({ start, state }, i, all) => ({
      state,
      start: Math.max(start, now - day),
      end: Math.min(all[i + 1]?.start ?? now, now),
    }))
    .filter(({ start, end }) => end - start > instant);
}

type Segment = ReturnType<typeof lastDay>[number];

function totals(segments: Segment[]) {
  const byState = Map.groupBy(segments, (segment) => segment.state);
  return states
    .filter((state) => byState.has(state))
    .map((state) => {
      const duration = byState.get(state)!.reduce((sum, { start, end }) => sum + end - start, 0);
      return { state, text: `${labels[state]} ${formatDuration(duration)}` };
    });
}

const percent = (duration: number) => `${(100 * duration) / day}%`;

function Bar({ segments, now }: { segments: Segment[]; now: number }) {
  const summary = totals(segments).map(({ text }) => text);
  return (
    <div class="history-strip" role="img" aria-label={`Last 24 hours: ${summary.join(', ')}`}>
      {segments.map(({ state, start, end }, i) => (
        <span
          key={i}
          class="history-state"
          data-state={state}
          style={{ right: percent(now - end), width: percent(end - start) }}
          title={`${labels[state]} for ${formatDuration(end - start)} from ${formatTime(start)}`}
        />
      ))}
    </div>
  );
}

function Legend({ items }: { items: { state: State; text: string }[] }) {
  return (
    <ul class="history-legend" aria-label="Legend">
      {items.map(({ state, text }) => (
        <li key={state}>
          <span class="history-state" data-state={state} />
          {text}
        </li>
      ))}
    </ul>
  );
}

/** The health of the last 24 hours, for a table cell. States differ in height and pattern as well as in color. */
export function Strip({ history, subject }: { history: History; subject: Subject }) {
  const now = Date.now();
  return <Bar segments={lastDay(history, subject, now)} now={now} />;
}

/** Explains the strips of a table. */
export function StripLegend() {
  return <Legend items={states.map((state) => ({ state, text: labels[state] }))} />;
}

/** A strip at full width, with a time axis and the total of each state. It shows nothing without a history. */
export function StripDetails({ history, subject }: { history?: History; subject: Subject }) {
  if (!history) return null;
  const now = Date.now();
  const segments = lastDay(history, subject, now);
  return (
    <div class="history-details">
      <Bar segments={segments} now={now} />
      <div class="row spread" aria-hidden="true">
        <small>24 h ago</small>
        <small>12 h ago</small>
        <small>Now</small>
      </div>
      <Legend items={totals(segments)} />
    </div>
  );
}
