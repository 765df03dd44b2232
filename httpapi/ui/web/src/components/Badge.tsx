import type { ComponentChildren } from 'preact';

export type Tone = 'passing' | 'warning' | 'critical' | 'info' | 'neutral';

export function Badge({ tone = 'neutral', children }: { tone?: Tone; children: ComponentChildren }) {
  return <span class={`badge ${tone}`}>{children}</span>;
}

export function Tags({ tags }: { tags?: string[] | null }) {
  return (
    <span class="tags">
      {tags?.map((tag, i) => (
        <Badge key={i}>{tag}</Badge>
      ))}
    </span>
  );
}
