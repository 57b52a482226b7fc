// Shows the output of a map's commands, each in one piece and in input order, like `parallel -k`.

import type { Client } from "../../client/index.ts";
import type { CommandResult } from "../../protocol/model.ts";
import type { Outcome } from "../../sdk/results/outcomes.ts";
import type { Cli } from "../invocation/cli.ts";
import { followAttempt, writeRecord } from "../task-output/follow-task.ts";

/** Text for stdout, or a function that writes the output itself. */
export type Shown = string | (() => Promise<void>);

export function shownOutput(
  client: Client,
  job: string,
  outcome: Outcome<unknown>,
  { cli, signal }: { readonly cli: Cli; readonly signal: AbortSignal },
): Shown {
  const { task, attempt, logBytes } = outcome;
  if (attempt === 0 || logBytes === 0) return "";
  // The result includes the tail of stdout. That is often the whole output, which saves fetching the log.
  const { stdout } = outcome.state === "succeeded" ? (outcome.value as CommandResult) : {};
  const isWhole =
    stdout !== undefined && Buffer.byteLength(stdout) === logBytes && !stdout.includes("\ufffd");
  if (isWhole) return () => writeRecord({ stream: "stdout", bytes: Buffer.from(stdout) }, cli);
  return () => followAttempt(client, { job, task }, attempt, cli, signal);
}
