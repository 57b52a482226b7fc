// Runs an asynchronous operation on many items with bounded concurrency.

import pLimit from "p-limit";

/**
 * After a failure, no further operation starts. Unlike the `map` of p-limit, this rejects only when the running
 * ones have ended, so that the caller can clean up.
 */
export async function mapLimited<Item, Value>(
  items: readonly Item[],
  map: (item: Item, index: number) => Promise<Value>,
  concurrency = 8,
): Promise<Value[]> {
  const values: Value[] = [];
  const errors: unknown[] = [];
  await pLimit(concurrency).map(items, async (item, index) => {
    try {
      if (errors.length === 0) values[index] = await map(item, index);
    } catch (error) {
      errors.push(error);
    }
  });
  if (errors.length > 0) throw errors[0];
  return values;
}
