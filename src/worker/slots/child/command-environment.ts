// Builds a command's environment.
//
// A command inherits only some of the worker's variables (kept-environment.ts) and gets its own TMPDIR. The
// job's `env` overrides those, and SKEIN_* overrides everything.
//
//   SKEIN_JOB, SKEIN_TASK, SKEIN_ATTEMPT, SKEIN_FENCE   identify the attempt
//   SKEIN_INPUT   a file with the input as JSON
//   SKEIN_OUT     a folder whose files become outputs
//   SKEIN_SLOT    lets the slot find and kill processes that the command leaves running
//   TRACEPARENT   the W3C trace context, if the submit had one (the job's `env` overrides it)

import { join } from "node:path";
import type { Labels } from "../../../protocol/model.ts";
import { keptEnvironment } from "../shared/kept-environment.ts";
import { cookieName } from "../shared/process-tree.ts";
import type { Attempt } from "./slot-runner.ts";

const defaultPath = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

export function commandEnvironment(
  job: string,
  env: Labels,
  attempt: Attempt,
  folder: string,
): Record<string, string> {
  return {
    PATH: defaultPath,
    LANG: "C.UTF-8",
    ...keptEnvironment(process.env),
    TMPDIR: join(folder, "tmp"),
    ...(attempt.trace && { TRACEPARENT: attempt.trace.traceparent }),
    ...env,
    SKEIN_JOB: job,
    SKEIN_TASK: String(attempt.task),
    SKEIN_ATTEMPT: String(attempt.attempt),
    SKEIN_FENCE: String(attempt.fence),
    SKEIN_INPUT: join(folder, "input.json"),
    SKEIN_OUT: join(folder, "out"),
    [cookieName]: process.env[cookieName] ?? "",
  };
}
