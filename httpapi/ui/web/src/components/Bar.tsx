/** Shows a share from 0 to 1. It is decorative: put the numbers beside it. */
export function Bar({ share, tone = '' }: { share: number; tone?: '' | 'warning' | 'critical' }) {
  return <div class={`bar ${tone}`} style={{ '--share': `${Math.min(share || 0, 1) * 100}%` }} />;
}
