/** A failed request. The status is 0 if there was no response. */
export class APIError extends Error {
  constructor(
    readonly status: number,
    message: string,
  ) {
    super(message);
  }
}

export const toAPIError = (error: unknown) =>
  error instanceof APIError ? error : new APIError(0, error instanceof Error ? error.message : String(error));
