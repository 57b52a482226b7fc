// Runs before each test file, in a process that the files share.

import { appendFileSync } from "node:fs";
import { relative } from "node:path";
import fc from "fast-check";
import { afterAll, expect } from "vitest";
import { statFields } from "../src/lib/proc.ts";

// Every property test has the same seed, so that a run can be repeated. SKEIN_SEED tries another.
const seed = Number(process.env["SKEIN_SEED"] ?? 1);
if (!Number.isInteger(seed)) throw new Error("SKEIN_SEED must be a whole number.");
fc.configureGlobal({ seed });

// A command that an earlier file ran in this process may have narrowed the umask, and so may the user's shell.
process.umask(0o022);

// `.ci/run` lists the files by CPU time, because wall time mostly shows how busy the machine was.
const cpuLog = process.env["TEST_CPU_LOG"];
if (cpuLog !== undefined) {
  const began = cpuSeconds();
  afterAll(() => {
    const file = relative(`${import.meta.dirname}/..`, expect.getState().testPath ?? "");
    appendFileSync(cpuLog, `${(cpuSeconds() - began).toFixed(1)} ${file}\n`);
  });
}

/** Includes the descendants that were waited for, so not the slots of a worker that was killed. Linux only. */
function cpuSeconds(): number {
  const fields = statFields(process.pid) ?? [];
  // utime, stime, cutime and cstime, in hundredths of a second.
  return fields.slice(11, 15).reduce((sum, ticks) => sum + Number(ticks), 0) / 100;
}
