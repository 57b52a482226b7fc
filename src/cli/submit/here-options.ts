// Saves the submitter's variables for --here, and returns the options by which its job gets them (K11).

import type { Client } from "../../client/index.ts";
import { savedVariablesName } from "../../protocol/compute/saved-variables.ts";
import { limits } from "../../protocol/limits.ts";
import { type Labels, variablesLabel } from "../../protocol/model.ts";
import { ms } from "../../options/policy-spec.ts";
import type { Cli } from "../invocation/cli.ts";
import { usageError } from "../text/errors.ts";
import type { JobOptions } from "./job-options.ts";
import { dayMs, deleteExpired, saveVariables, variablesFolder } from "./save-variables.ts";
import { shellVariables } from "./shell-variables.ts";

/** A job can be retried for as long as it is archived, and the retry may wait for as long again. */
const jobDays = (2 * limits.archiveMs) / dayMs;
/** A schedule may run only once a year. */
const scheduleDays = 400;

export function hereOptions(
  cli: Cli,
  flags: JobOptions & { readonly env?: Labels },
  schedule: string | undefined,
): { readonly env: Labels; readonly require: Labels } {
  const { env } = cli.io;
  const delayDays = Math.ceil((ms(flags.delay, "--delay") ?? 0) / dayMs);
  const saving = {
    variables: shellVariables(env, process.cwd()),
    umask: currentUmask(),
    days: (schedule === undefined ? jobDays : scheduleDays) + delayDays,
    repeatedAs: schedule ?? flags.key,
  };
  const folder = variablesFolder(env);
  let reference: string;
  try {
    reference = saveVariables(folder, saving);
  } catch (error) {
    throw usageError(
      `--here cannot save your variables in ${folder}: ${(error as Error).message}.`,
      "Set XDG_STATE_HOME to a directory that you can write and the workers can read, or use --cwd . with --env.",
    );
  }
  return {
    env: { ...flags.env, [savedVariablesName]: reference },
    require: { ...flags.require, [variablesLabel.name]: variablesLabel.value },
  };
}

/** Call this before the submit. */
export async function prepareCluster(cli: Cli, client: Client): Promise<void> {
  // Such a master would resume no job from another terminal, and would advise giving its workers the label.
  if ((await client.version({ signal: cli.io.signal })).version.startsWith("0.11.")) {
    throw usageError(
      "--here cannot pass your variables to a cluster that runs Skein 0.11.",
      "Upgrade its masters and workers, or use --cwd . with --env.",
    );
  }
  // A failure must not stop the submit. The next day's command tries again.
  const folder = variablesFolder(cli.io.env);
  await deleteExpired(folder, Date.now(), () => hasOldJob(client)).catch(() => {});
}

/** The umask can only be read by setting it. */
function currentUmask(): number {
  const umask = process.umask(0o077);
  process.umask(umask);
  return umask;
}

/** Whether a job of --here has been unfinished for so long that its file may have expired. */
async function hasOldJob(client: Client): Promise<boolean> {
  const before = new Date(Date.now() - limits.archiveMs + 2 * dayMs).toISOString();
  const filter = `state:unfinished created<${before}`;
  const { items, nextCursor } = await client.jobs({ filter, limit: 1_000 });
  for (const { id, kind } of items) {
    if (kind === "command" && (await client.job(id)).env?.includes(savedVariablesName)) return true;
  }
  return nextCursor !== null;
}
