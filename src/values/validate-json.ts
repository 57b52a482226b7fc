// Validates a value that arrived as JSON, where undefined is sent as null. If the schema rejects null,
// undefined is tried too. The client and the slot must agree on this.

interface Result {
  readonly issues?: unknown;
}

/** Returns the first result without issues, or otherwise the result for the original value. */
export function validateJson<R extends Result>(
  validate: (value: unknown) => R | Promise<R>,
  value: unknown,
): R | Promise<R> {
  const result = validate(value);
  if (value !== null) return result;
  return result instanceof Promise
    ? result.then((late) => orOfUndefined(validate, late))
    : orOfUndefined(validate, result);
}

function orOfUndefined<R extends Result>(
  validate: (value: unknown) => R | Promise<R>,
  ofNull: R,
): R | Promise<R> {
  if (!ofNull.issues) return ofNull;
  const choose = (ofUndefined: R) => (ofUndefined.issues ? ofNull : ofUndefined);
  const other = validate(undefined);
  return other instanceof Promise ? other.then(choose) : choose(other);
}

/** Advice for a schema that wanted a Date and got its JSON. Standard Schema has no codes, so this reads the messages. */
export function dateAdvice(issues: readonly { readonly message: string }[]): string {
  const gotString = /\bdate\b.{1,6}(received|was|actual) (string|")/i;
  if (!issues.some(({ message }) => gotString.test(message))) return "";
  return ". A date from plain JSON or from Skein 0.11.0 is a string, which z.coerce.date() accepts too";
}
