// Checks that an archive receives every index once and in order.

/** Returns false if the index was already added. Throws if an earlier one is missing, which is a bug. */
export function checkNext(added: number, index: number): boolean {
  if (index <= added) return false;
  if (index === added + 1) return true;
  throw new RangeError(
    `index ${index} was added after ${added}: those between are missing (see skipTo)`,
  );
}
