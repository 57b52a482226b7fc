// Keeps an expected rejection from ending the process, if the caller has not awaited its promise.

/** Settles as `call` does. An error that `isExpected` accepts is never an unhandled rejection. */
export function handledIf<T>(
  call: Promise<T>,
  isExpected: (error: unknown) => boolean,
): Promise<T> {
  const own: Promise<T> = call.catch((error: unknown) => {
    if (isExpected(error)) own.catch(() => {});
    throw error;
  });
  return own;
}
