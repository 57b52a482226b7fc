// Inspects a value that user code has returned or thrown. A getter or a proxy can make any operation on such a
// value throw, including `instanceof` and `in`. These functions never throw.

export function orElse<T>(read: () => T, fallback: T): T {
  try {
    return read();
  } catch {
    return fallback;
  }
}

/** Returns undefined if the field cannot be read. */
export function fieldOf(value: unknown, name: PropertyKey): unknown {
  return orElse<unknown>(() => Reflect.get(Object(value), name), undefined);
}

export function isInstance<T>(
  value: unknown,
  kind: abstract new (...parameters: never[]) => T,
): value is T {
  return orElse(() => value instanceof kind, false);
}
