// The errors for a value that cannot be encoded or decoded.

/** A value that cannot be encoded or decoded. The message includes its path: "at .page: it is a Promise". */
export class BadValue extends Error {
  override readonly name = "BadValue";
  readonly #why: string;
  #place = "";

  constructor(why: string, options?: { readonly cause?: unknown }) {
    super(why, options);
    this.#why = why;
  }

  /** Prepends a segment to the value's path. Each caller adds its segment while the stack unwinds. */
  under(step: string): this {
    this.#place = step + this.#place;
    if (this.#place.length > 200) this.#place = `${this.#place.slice(0, 200)}…`;
    this.message = `at ${this.#place}: ${this.#why}`;
    return this;
  }
}

/** The value would arrive in a different form, which is acceptable only if the task has a schema to validate it. */
export class ChangedValue extends BadValue {}

/** Whether V8 or Node refused to make a string, because it would have more than 512 MiB. */
export function isTooLong(error: unknown): boolean {
  if (!(error instanceof Error)) return false;
  if ("code" in error && error.code === "ERR_STRING_TOO_LONG") return true;
  return error.message === "Invalid string length";
}

/**
 * The maximum depth of a serialized value. The call stack holds far fewer levels, and V8 aborts the process if it
 * compiles a regular expression while the stack is nearly full. Code that traverses a value must therefore not rely on
 * catching a stack overflow. It must either use an explicit stack, or stop after a few hundred levels.
 *
 * This constant duplicates the entry in the table of limits, because importing the table would add a name to users'
 * bundles.
 */
export const valueDepthMax = 10_000;

export function tooDeep(): BadValue {
  return new BadValue(`it is nested deeper than ${valueDepthMax} levels`);
}

/** The path segment for a field or an element, in JavaScript syntax. */
export function stepTo(key: string | number): string {
  const isWord = typeof key === "string" && /^[A-Za-z_$][\w$]*$/.test(key);
  return isWord ? `.${key}` : `[${JSON.stringify(key)}]`;
}
