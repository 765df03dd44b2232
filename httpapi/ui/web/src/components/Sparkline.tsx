export interface Point {
  /** In seconds. */
  time: number;
  /** Null leaves a gap. */
  value: number | null;
}

/** A small chart from zero to the largest value. Screen readers skip it, so show the current value beside it. */
export function Sparkline({ points }: { points: Point[] }) {
  const [first, last] = [points[0], points.at(-1)];
  if (!first || !last) return null;
  const peak = Math.max(...points.map((point) => point.value ?? 0));
  const x = (point: Point) => (100 * (point.time - first.time)) / (last.time - first.time || 1);
  const y = (value: number) => 29 - (27 * value) / (peak || 1);
  let [line, area] = ['', ''];
  for (const [i, point] of points.entries()) {
    if (point.value === null) continue;
    const next = points[i + 1];
    // The last value before a gap or the end is drawn level up to it.
    const end = `${next ? x(next) : 100} ${y(next?.value ?? point.value)}`;
    const starts = (points[i - 1]?.value ?? null) === null;
    const segment = `${starts ? `${x(point)} ${y(point.value)}L` : ''}${end}`;
    line += `${starts ? 'M' : 'L'}${segment}`;
    area += `${starts ? `M${x(point)} 30` : ''}L${segment}${(next?.value ?? null) === null ? 'V30z' : ''}`;
  }
  return (
    <svg class="sparkline" viewBox="0 0 100 30" preserveAspectRatio="none" aria-hidden="true">
      <path d={area} stroke="none" />
      <path d={line} fill="none" vector-effect="non-scaling-stroke" />
    </svg>
  );
}
