/** Converts any thrown value to an Error. */
export function asError(thrown: unknown): Error {
  if (thrown instanceof Error) return thrown;
  try {
    return new Error(String(thrown));
  } catch {
    // An object without a prototype has no `toString`.
    return new Error("a value that is not an error was thrown", { cause: thrown });
  }
}
