// What the commands of a map printed, each as a whole and in the order of the inputs, as `parallel -k` shows it.

import type { Client } from "../client/index.ts";
import type { CommandResult } from "../protocol/model.ts";
import type { Outcome } from "../sdk/outcomes.ts";
import type { Cli } from "./cli.ts";
import { followAttempt, writeRecord } from "./follow-task.ts";

/** A text for stdout, or a promise of having written what there is. */
export type Shown = string | (() => Promise<void>);

/** `signal` ends what is being fetched. */
export function shownOutput(
  client: Client,
  job: string,
  outcome: Outcome<unknown>,
  { cli, signal }: { readonly cli: Cli; readonly signal: AbortSignal },
): Shown {
  const { task, attempt, logBytes } = outcome;
  if (attempt === 0 || logBytes === 0) return "";
  // A result holds the end of stdout: often that is all that was printed.
  const { stdout } = outcome.state === "succeeded" ? (outcome.value as CommandResult) : {};
  const isWhole =
    stdout !== undefined && Buffer.byteLength(stdout) === logBytes && !stdout.includes("\ufffd");
  if (isWhole) return () => writeRecord({ stream: "stdout", bytes: Buffer.from(stdout) }, cli);
  return () => followAttempt(client, { job, task }, attempt, cli, signal);
}
