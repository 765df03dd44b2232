import { toast } from './Toast';

export function CopyButton({ label, text }: { label: string; text: string }) {
  async function copy() {
    try {
      await navigator.clipboard.writeText(text);
      toast(`Copied ${label}`);
    } catch {
      prompt(`Copy ${label}`, text); // the clipboard API needs HTTPS or localhost
    }
  }
  return (
    <button type="button" class="small" aria-label={`Copy ${label}`} onClick={() => void copy()}>
      Copy
    </button>
  );
}
