// The errors for a value that cannot be encoded or decoded.

/** A value that cannot be written or read. The message names the place: "at .page: it is a Promise". */
export class BadValue extends Error {
  override readonly name = "BadValue";
  readonly #why: string;
  #place = "";

  constructor(why: string, options?: { readonly cause?: unknown }) {
    super(why, options);
    this.#why = why;
  }

  /** Adds the step that leads to the value. Callers add theirs while the stack unwinds. */
  under(step: string): this {
    this.#place = step + this.#place;
    if (this.#place.length > 200) this.#place = `${this.#place.slice(0, 200)}…`;
    this.message = `at ${this.#place}: ${this.#why}`;
    return this;
  }
}

/** Says that only a task's schema could tell whether this value may arrive in another form. */
export class ChangedValue extends BadValue {}

/** Whether V8 or Node refused to make a string, because it would have more than 512 MiB. */
export function isTooLong(error: unknown): boolean {
  if (!(error instanceof Error)) return false;
  if ("code" in error && error.code === "ERR_STRING_TOO_LONG") return true;
  return error.message === "Invalid string length";
}

/**
 * The deepest value that is serialized. The call stack holds far fewer levels, and V8 aborts the process if it compiles
 * a regular expression while that is nearly full. So no walk over a value may count on catching a stack overflow: it
 * either keeps a stack of its own, or stops after a few hundred levels.
 *
 * It repeats the listed limit, because importing the table would add a name to users' bundles.
 */
export const valueDepthMax = 10_000;

export function tooDeep(): BadValue {
  return new BadValue(`it is nested deeper than ${valueDepthMax} levels`);
}

/** The step to a field or an element, as a program writes it. */
export function stepTo(key: string | number): string {
  const isWord = typeof key === "string" && /^[A-Za-z_$][\w$]*$/.test(key);
  return isWord ? `.${key}` : `[${JSON.stringify(key)}]`;
}
