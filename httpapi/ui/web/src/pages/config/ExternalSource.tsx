/** Warns that a controller, such as the one for Kubernetes, owns an entry. */
export function ExternalSource({ meta }: { meta?: Record<string, string> }) {
  const source = meta?.['external-source'];
  return source ? <p class="notice warning">Managed by {source}, which may overwrite changes made here.</p> : null;
}
