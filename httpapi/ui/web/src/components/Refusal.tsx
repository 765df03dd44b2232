import { createContext, type ComponentChildren } from 'preact';
import { useContext, useLayoutEffect, useRef, useState } from 'preact/hooks';
import type { APIError } from '../api/client';

interface FormError {
  error?: APIError;
  /** The error that a field shows. */
  placed?: APIError;
  place?: (error: APIError | undefined) => void;
}

const context = createContext<FormError>({});

/** Offers the error of a form to its fields. */
export function Refusals({ error, children }: { error?: APIError; children: ComponentChildren }) {
  const [placed, place] = useState<APIError>();
  return <context.Provider value={{ error, placed, place }}>{children}</context.Provider>;
}

/** Returns the error that a field of the surrounding form shows. */
export const usePlacedError = () => useContext(context).placed;

/** Returns the form's error if it matches, and then the field must show it. A denial is about the token, so no field gets it. */
export function useRefusal(pattern?: RegExp | string) {
  const { error, place } = useContext(context);
  const matches = (message: string) => (typeof pattern === 'string' ? message.includes(pattern) : pattern?.test(message));
  const refusal = error && error.status !== 403 && matches(error.message) ? error : undefined;
  useLayoutEffect(() => {
    if (!refusal) return;
    place?.(refusal);
    return () => place?.(undefined);
  }, [refusal, place]);
  return refusal;
}

export function RefusalNotice({ id, refusal }: { id?: string; refusal?: APIError }) {
  const ref = useRef<HTMLDivElement>(null);
  useLayoutEffect(() => void ref.current?.scrollIntoView({ block: 'nearest' }), [refusal]);
  if (!refusal) return null;
  return (
    <div ref={ref} id={id} class="notice critical" role="alert">
      {refusal.message}
    </div>
  );
}
