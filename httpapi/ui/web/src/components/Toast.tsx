import { signal } from '@preact/signals';
import { onTokenEnd } from '../api/token';

const message = signal('');
let timer: number | undefined;

onTokenEnd(() => (message.value = ''));

/** Briefly confirms that an action succeeded. */
export function toast(text: string) {
  message.value = text;
  clearTimeout(timer);
  timer = window.setTimeout(() => (message.value = ''), 5000);
}

export function ToastHost() {
  return <div role="status">{message.value && <div class="toast">{message.value}</div>}</div>;
}
