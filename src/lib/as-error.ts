/** Converts any thrown value to an Error. */
export function asError(thrown: unknown): Error {
  try {
    if (thrown instanceof Error && typeof thrown.message === "string") return thrown;
    return new Error(String(thrown));
  } catch {
    // An object without a prototype has no `toString`, and a proxy or a getter may throw.
    return new Error("a value that is not an error was thrown", { cause: thrown });
  }
}
