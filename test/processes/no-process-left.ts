/**
 * Global setup that marks the tests' processes with an environment variable, and fails the run if any outlive
 * it.
 */
import { randomUUID } from "node:crypto";
import { leakExitCode } from "../suites/projects.ts";
import { describeProcess, processesIn, until } from "./process-cluster.ts";

const mark = `test-run-${randomUUID()}`;

export function setup(): void {
  process.env["TEST_RUN"] = mark;
}

export async function teardown(): Promise<void> {
  await until(() => left().length === 0, 10_000).catch(() => {
    // Vitest prints an error from a teardown, but still treats the run as a success.
    process.exitCode = leakExitCode;
    throw new Error(`processes outlived their tests:\n${left().join("\n")}`);
  });
}

/** Lists the leftover processes. Ignores Vitest's workers and their bundler, which are about to exit. */
function left(): string[] {
  const own = /vitest|esbuild/;
  return processesIn(mark)
    .map(describeProcess)
    .filter((text) => !own.test(text));
}
