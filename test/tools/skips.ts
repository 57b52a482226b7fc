// Decides whether a test with a missing prerequisite is skipped or fails.

/** Set by `.ci/run`, which installs every program. A skipped test must not look like a pass there. */
export const forbidsSkips: boolean = process.env["SKEIN_TEST_NO_SKIPS"] === "1";

/** Returns false, so that the tests with this unmet prerequisite are skipped. It throws where skips are forbidden. */
export function skipBecause(problem: string): false {
  if (forbidsSkips) throw new Error(`These tests cannot run: ${problem}`);
  return false;
}
