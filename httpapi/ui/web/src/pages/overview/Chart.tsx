import { useEffect, useState } from 'preact/hooks';
import { Sparkline } from '../../components/Sparkline';

interface Point {
  time: number;
  value: number;
}

interface Props {
  /** Each new response adds a point, even if the value is unchanged. */
  response: object;
  value: number;
  /** Plot the increase per second. */
  rate?: boolean;
  format: (value: number) => string;
}

const windowSeconds = 300;

const rates = (points: Point[]) =>
  points
    .slice(1)
    .map(({ time, value }, i) => ({ time, value: Math.max(0, value - points[i]!.value) / (time - points[i]!.time) }));

/** A sparkline of the values seen while it is mounted. */
export function Chart({ response, value, rate, format }: Props) {
  const [samples, setSamples] = useState<Point[]>([]);
  useEffect(() => {
    const time = performance.now() / 1000;
    setSamples((last) => [...last.filter((point) => time - point.time < windowSeconds), { time, value }]);
  }, [response, value]);
  const points = rate ? rates(samples) : samples;
  const last = points.at(-1);
  if (!last) return <p class="muted">Measuring…</p>;
  const peak = Math.max(...points.map((point) => point.value));
  return (
    <>
      <p class="row spread">
        <strong>{format(last.value)}</strong>
        <small>peak {format(peak)}</small>
      </p>
      <Sparkline points={points} />
    </>
  );
}
