// Runs before each test file, in a process that the files share.

import { appendFileSync } from "node:fs";
import { relative } from "node:path";
import * as fc from "fast-check";
import { afterAll, expect } from "vitest";
import { statFields } from "../src/lib/proc.ts";
import { formatCost } from "./suites/costs.ts";
import { root } from "./suites/projects.ts";
import { testSeed } from "./tools/seed.ts";

fc.configureGlobal({ seed: testSeed });

// A command that an earlier file ran in this process may have narrowed the umask, and so may the user's shell.
process.umask(0o022);

// `npm run costs` reads this log.
const costLog = process.env["TEST_COST_LOG"];
if (costLog !== undefined) {
  const began = { cpu: usedCpuSeconds(), uptime: process.uptime() };
  afterAll(() => {
    const file = relative(root, expect.getState().testPath ?? "");
    const cpuSeconds = usedCpuSeconds() - began.cpu;
    const waitSeconds = Math.max(0, process.uptime() - began.uptime - cpuSeconds);
    appendFileSync(costLog, formatCost(file, { cpuSeconds, waitSeconds }));
  });
}

/** Includes the descendants that were waited for, so not the slots of a worker that was killed. Linux only. */
function usedCpuSeconds(): number {
  const fields = statFields(process.pid) ?? [];
  // utime, stime, cutime and cstime, in hundredths of a second.
  return fields.slice(11, 15).reduce((sum, ticks) => sum + Number(ticks), 0) / 100;
}
