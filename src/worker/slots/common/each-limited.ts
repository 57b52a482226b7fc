// Runs an asynchronous operation on many files with bounded concurrency.

/** After a failure no step starts. It rejects only when all steps have ended, so the caller can clean up. */
export async function eachLimited<T>(
  items: readonly T[],
  step: (item: T, index: number) => Promise<void>,
  stepsMax = 8,
): Promise<void> {
  const entries = items.entries();
  const errors: unknown[] = [];
  const work = async () => {
    for (const [index, item] of entries) {
      if (errors.length > 0) return;
      await step(item, index).catch((error: unknown) => errors.push(error));
    }
  };
  await Promise.all(Array.from({ length: Math.min(stepsMax, items.length) }, work));
  if (errors.length > 0) throw errors[0];
}
