/** Lists the CLI's warnings about a stored object. */
export function Warnings({ title, warnings }: { title: string; warnings?: string[] | null }) {
  if (!warnings?.length) return null;
  return (
    <div class="notice warning" role="alert">
      <strong>{title}</strong>
      {warnings.map((warning, i) => (
        <span key={i}>{warning}</span>
      ))}
    </div>
  );
}
