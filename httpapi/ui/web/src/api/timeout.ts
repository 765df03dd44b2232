import { APIError } from './APIError';

/** Two and a half heartbeat intervals of /v1/watch. */
const maxSilence = 25_000;

/** Like fetch, but it fails if the headers take longer than `timeout` milliseconds or the body stalls. */
export async function fetchWithTimeout(url: string, init: RequestInit, timeout: number) {
  const expired = new AbortController();
  async function within<T>(ms: number, step: Promise<T>, failure: string) {
    const timer = setTimeout(() => expired.abort(), ms);
    try {
      return await step;
    } catch {
      throw new APIError(0, expired.signal.aborted ? `The agent sent nothing for ${ms / 1000} seconds.` : failure);
    } finally {
      clearTimeout(timer);
    }
  }
  const signal = AbortSignal.any(init.signal ? [init.signal, expired.signal] : [expired.signal]);
  const response = await within(timeout, fetch(url, { ...init, signal }), 'Cannot reach the agent. Check that it is running.');
  if (!response.body || response.status === 204) return response;
  const reader = response.body.getReader();
  const body = new ReadableStream<Uint8Array>({
    async pull(controller) {
      const { value } = await within(maxSilence, reader.read(), 'Lost the connection to the agent.');
      if (value) controller.enqueue(value);
      else controller.close();
    },
    cancel: () => reader.cancel(),
  });
  return new Response(body, response);
}
