import { useEffect, useState } from 'preact/hooks';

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
  const [first, last] = [points[0], points.at(-1)];
  if (!first || !last) return <p class="muted">Measuring…</p>;
  const peak = Math.max(...points.map((point) => point.value));
  const x = (point: Point) => (100 * (point.time - first.time)) / (last.time - first.time || 1);
  const y = (point: Point) => 29 - (27 * point.value) / (peak || 1);
  const line = `M${points.map((point) => `${x(point)} ${y(point)}`).join('L')}H100`;
  return (
    <>
      <p class="row spread">
        <strong>{format(last.value)}</strong>
        <small>peak {format(peak)}</small>
      </p>
      <svg class="sparkline" viewBox="0 0 100 30" preserveAspectRatio="none" aria-hidden="true">
        <path d={`${line}V30H0z`} stroke="none" />
        <path d={line} fill="none" vector-effect="non-scaling-stroke" />
      </svg>
    </>
  );
}
