// The two switches with which `.ci/run` makes the tests stricter than `npm test`.

/** Set by `.ci/run`, which installs every program. A skipped test must not look like a pass there. */
export const forbidsSkips: boolean = process.env["SKEIN_TEST_NO_SKIPS"] === "1";

/** Set by `.ci/run release`. */
export const isRelease: boolean = process.env["SKEIN_TEST_RELEASE"] === "1";

/** Returns false, so that the tests with this unmet prerequisite are skipped. It throws where skips are forbidden. */
export function skipBecause(problem: string): false {
  if (forbidsSkips) throw new Error(`These tests cannot run: ${problem}`);
  return false;
}

/** How often a test repeats a fault. Every run checks the behavior, and a release also searches for rare races. */
export function repeats(counts: { readonly always: number; readonly release: number }): number {
  return isRelease ? counts.release : counts.always;
}

/** The rows of a table of tests. A release runs both lists. */
export function variants<Row>(rows: {
  readonly always: readonly Row[];
  readonly release: readonly Row[];
}): Row[] {
  return [...rows.always, ...(isRelease ? rows.release : [])];
}
