// What `skein run` does differently with --gang.

import type { Client } from "../../client/index.ts";
import type { CommandResult } from "../../protocol/model.ts";
import type { JobHandle } from "../../sdk/job-handle.ts";
import type { Outcome } from "../../sdk/results/outcomes.ts";
import type { Cli } from "../invocation/cli.ts";
import { followGang } from "../task-output/follow-gang.ts";

/**
 * Shows a gang's output, and returns the outcome that stands for the whole gang. That is the failure which ended
 * it, or a success with the files of all members in a folder for each rank.
 */
export async function awaitGang(
  client: Client,
  job: JobHandle<CommandResult>,
  cli: Cli,
  signal: AbortSignal,
): Promise<Outcome<CommandResult>> {
  // Inside a task, only the wait for outcomes lends the processor that the gang may need.
  const [outcomes] = await Promise.all([
    allOutcomes(job, signal),
    followGang(client, job.id, cli, signal),
  ]);
  const cause =
    outcomes.find(({ state }) => state === "failed") ??
    outcomes.find(({ state }) => state === "cancelled") ??
    outcomes.reduce((a, b) => (b.runMs > a.runMs ? b : a));
  if (cause.state !== "succeeded") return cause;
  const files = outcomes.flatMap((one) =>
    // With --overlap skip, the job may be an earlier one whose results have no files.
    Object.entries((one.state === "succeeded" && one.value?.outputs) || {}).map(
      ([name, file]) => [`${one.task}/${name}`, file] as const,
    ),
  );
  return { ...cause, value: { ...cause.value, outputs: Object.fromEntries(files) } };
}

async function allOutcomes<Output>(job: JobHandle<Output>, signal: AbortSignal) {
  const outcomes: Outcome<Output>[] = [];
  for await (const outcome of job.outcomes({ signal })) outcomes.push(outcome);
  return outcomes;
}
