// Measures a decoded document, and stops as soon as it is known to be large.

/** Counts the value and everything in it. Bytes count as one value. */
export function hasMoreValues(value: unknown, max: number): boolean {
  const all = [value];
  for (const one of all) {
    if (typeof one !== "object" || one === null || ArrayBuffer.isView(one)) continue;
    for (const part of Array.isArray(one) ? one : Object.values(one))
      if (all.push(part) > max) return true;
  }
  return false;
}
