// What `skein run` does differently with --gang.

import type { Client } from "../../client/index.ts";
import { keptIn } from "../../protocol/data/kept-files.ts";
import type { LaidOut } from "../../values/layout.ts";
import type { CommandResult, StoredPayload } from "../../protocol/model.ts";
import type { JobHandle } from "../../sdk/job-handle.ts";
import type { Outcome } from "../../sdk/results/outcomes.ts";
import type { Cli } from "../invocation/cli.ts";
import { checkDelivered } from "../task-output/cut-output.ts";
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
): Promise<Outcome<CommandResult & LaidOut<StoredPayload>>> {
  // Inside a task, only a wait for outcomes lends the task's CPU, which the gang may need.
  const [outcomes, delivered] = await Promise.all([
    allOutcomes(job, signal),
    followGang(client, job.id, cli, signal),
  ]);
  const cause =
    outcomes.find(({ state }) => state === "failed") ??
    outcomes.find(({ state }) => state === "cancelled") ??
    outcomes.reduce((a, b) => (b.runMs > a.runMs ? b : a));
  if (cause.state !== "succeeded") return cause;
  for (const outcome of outcomes) checkDelivered(outcome, delivered[outcome.task], cli);
  const members = outcomes.flatMap((one) => {
    // With --overlap skip, the job may be an earlier one whose results have no files.
    const result: LaidOut<StoredPayload> | false = one.state === "succeeded" && one.value;
    return result && result.outputs ? [{ ...result, rank: one.task }] : [];
  });
  const files = members.flatMap(({ rank, outputs }) =>
    Object.entries(outputs).map(([name, file]) => [`${rank}/${name}`, file] as const),
  );
  const layout = members.flatMap(({ rank, layout: own = [] }) =>
    own.map((entry) => ({ ...entry, name: `${rank}/${entry.name}` })),
  );
  const keeper = members.find(keptIn);
  const outputs = Object.fromEntries(files);
  return { ...cause, value: { ...cause.value, ...keeper, outputs, layout } };
}

async function allOutcomes<Output>(job: JobHandle<Output>, signal: AbortSignal) {
  const outcomes: Outcome<Output>[] = [];
  for await (const outcome of job.outcomes({ signal })) outcomes.push(outcome);
  return outcomes;
}
