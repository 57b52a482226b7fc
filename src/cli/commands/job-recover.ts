// skein job recover, which is also what `skein job retry` does with a filter or several ids.

import type { Command } from "commander";
import type { RecoveredUndo, Recovery, RecoveryChoices } from "../../client/recovery.ts";
import type { Client, JobView } from "../../client/index.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { hasTerm, unreplaced } from "../../protocol/filter-fields.ts";
import { count, plural, shortId } from "../../text/format.ts";
import type { ClusterOptions } from "../connection/connection.ts";
import type { BulkOptions } from "../invocation/bulk-jobs.ts";
import type { Cli } from "../invocation/cli.ts";
import { jobArgument } from "../invocation/id-arguments.ts";
import { bulkOptions } from "../invocation/lists.ts";
import { clusterOptions, described, dryRunOption, jsonOption } from "../invocation/options.ts";
import { exitCodes } from "../process/exit-codes.ts";

export interface RecoverOptions extends ClusterOptions, BulkOptions, RecoveryChoices {
  readonly timeout?: string;
}

const namesSpared = /^(state:.*\bcancelled\b|child:true|parent:)/;
/** More cancelled jobs than this are only counted. */
const cancelledShownMax = 10;

export function defineRecover(recover: Command, cli: Cli): void {
  const about =
    "Retry failed jobs after an outage, their failed undos first.\n" +
    "Each undo that has failed or is in a backoff is tried now. When the undos have finished, the jobs resume with their completed steps and keys, oldest first.\n" +
    "A job that was undone can only start over, which requires --restart-undone.\n" +
    "It skips children, and any job that was cancelled or superseded or could only fail again, and names the command that runs it.\n" +
    "Jobs that have a retry are skipped, so the command is safe to repeat.";
  described(recover, about, [
    "skein job recover --filter 'queue:orders ended>2h' --restart-undone --dry-run",
    "skein job recover --filter 'queue:orders ended>2h' --restart-undone",
    "skein job recover 4f2a",
  ]);
  recoveryOptions(recover.argument("[job...]", 'ids, or "-" for ids on stdin'));
  clusterOptions(jsonOption(dryRunOption(recover))).action(
    (words: readonly string[], options: RecoverOptions) => retryInBulk(words, options, cli, "jobs"),
  );
}

export function recoveryOptions(command: Command): Command {
  return bulkOptions(command)
    .option("--restart-undone", "start the undone jobs over, with new keys")
    .option("--timeout <time>", "how long to wait for the undos (default: 5m)");
}

/** `list` is the field that has the jobs in the command's JSON. */
export async function retryInBulk(
  words: readonly string[],
  options: RecoverOptions,
  cli: Cli,
  list: "jobs" | "items",
): Promise<void> {
  const { checkSelection } = await import("../invocation/bulk-jobs.ts");
  checkSelection(words, options);
  const client = await cli.client(options);
  const { dryRun, undos, jobs, note } = await run(words, options, client, cli);
  const recovery = { dryRun, undos, jobs, note };
  if (!dryRun) cli.exitCode = exitCodeOf(recovery, options);
  if (dryRun && !options.json && options.filter !== undefined && jobs.some(({ ok }) => ok))
    await showErrors(options.filter, client, cli);
  if (!options.json) return show(recovery, options, cli);
  if (list === "jobs") return cli.json(recovery);
  const done = dryRun ? 0 : jobs.filter(({ ok }) => ok).length;
  if (options.filter !== undefined)
    return cli.json({ matched: jobs.length, done, dryRun, items: jobs, undos, note });
  // As for a single id, the items are jobs.
  const items: JobView[] = [];
  for (const { id, ok, job = id } of jobs)
    if (ok) items.push(await client.job(job, { signal: cli.io.signal }));
  cli.json({ dryRun, items, refused: jobs.filter(({ ok }) => !ok), undos, note });
}

async function run(
  words: readonly string[],
  options: RecoverOptions,
  client: Client,
  cli: Cli,
): Promise<Recovery> {
  const { idsFrom } = await import("../invocation/bulk.ts");
  const { parseDuration } = await import("../../protocol/units/duration.ts");
  const { planRecovery, runRecovery } = await import("../../client/recovery.ts");
  const { filter, expect, timeout } = options;
  const timeoutMs = timeout === undefined ? undefined : parseDuration(timeout, "--timeout");
  const selection =
    filter === undefined ? { ids: (await idsFrom(words, cli)).map(jobArgument) } : { filter };
  const { signal } = cli.io;
  const ask = (body: object) => client.retryJobs(body, { signal });
  const plan = await planRecovery(ask, selection, options);
  if (expect !== undefined && expect !== plan.jobs.length) {
    const message = `${plural(plan.jobs.length, "job")} matched, not ${count(expect)}. Nothing was changed.`;
    throw new SkeinError("count_differs", message, { hint: "List them with --dry-run." });
  }
  if (options.dryRun) return plan;
  let hasWaited = false;
  const onWait = (undos: number) => {
    if (!hasWaited && !options.json)
      cli.say(
        `Waiting for ${plural(undos, "undo")}. If you interrupt this, run it again to continue.`,
      );
    hasWaited = true;
    cli.progress(`unfinished: ${plural(undos, "undo")}`);
  };
  return runRecovery(ask, plan, { timeoutMs, signal, onWait }).finally(() => cli.progress(""));
}

/** Skipping a cancelled job or a child counts as a failure only if the user explicitly selected such jobs. */
function exitCodeOf({ undos, jobs }: Recovery, { filter }: RecoverOptions): number {
  const asksForAll = filter === undefined || hasTerm(filter, namesSpared);
  if (undos.some(({ outcome }) => outcome === "unfinished")) return exitCodes.timeout;
  const results = [
    ...undos.filter(({ dismissed }) => !dismissed).map(({ outcome }) => outcome === "succeeded"),
    ...jobs
      .filter(({ cancelled, parent }) => asksForAll || !(cancelled ?? parent))
      .map(({ ok }) => ok),
  ];
  if (!results.includes(false)) return exitCodes.ok;
  return results.includes(true) ? exitCodes.partly : exitCodes.failed;
}

/** Shows the jobs' errors in the preview, because the filter itself contains at most the id of an error group. */
async function showErrors(filter: string, client: Client, cli: Cli): Promise<void> {
  const { errorTable } = await import("../text/job-table.ts");
  const view = await client.jobErrors({ filter: unreplaced(filter) }, { signal: cli.io.signal });
  if (view.groups.length > 0) cli.say(errorTable(view, cli.err, cli.now()).trimEnd());
}

/** Stdout gets the ids of the new jobs. A dry run prints its plan there. */
async function show(recovery: Recovery, options: RecoverOptions, cli: Cli): Promise<void> {
  const { sayAbout } = await import("../invocation/bulk-jobs.ts");
  const { offersRestart } = await import("../../client/recovery.ts");
  const { isInDoubt, namesText, recoverySummary } = await import("../../client/recovery-text.ts");
  const { dryRun, undos, jobs, note } = recovery;
  for (const undo of undos) showUndo(undo, namesText(undo), dryRun, cli);
  const cancelled = jobs.filter((item) => item.cancelled).length;
  const countsCancelled = cancelled > cancelledShownMax;
  for (const item of jobs) {
    if (item.cancelled && countsCancelled) continue;
    if (item.job) cli.print(`${item.job}\n`);
    const action = item.undone ? "start over" : isInDoubt(item) ? "retry" : "resume";
    const names = namesText(item);
    if (dryRun && item.ok) cli.print(`${item.id}  ${action}${names}\n`);
    sayAbout(item, cli, shortId(item.id) + names);
  }
  if (countsCancelled)
    cli.say(
      `${cli.err.symbols.warn} ${count(cancelled)} jobs were cancelled or marked. To run them anyway, pipe their ids into \`skein job retry - --force\`.`,
    );
  if (note !== undefined) cli.say(note);
  const isClean =
    !dryRun &&
    !jobs.some(isInDoubt) &&
    exitCodeOf(recovery, options) === exitCodes.ok &&
    (undos.length > 0 || jobs.some(({ ok }) => ok));
  cli.say(`${isClean ? `${cli.err.symbols.ok} ` : ""}${recoverySummary(recovery)}`);
  if (offersRestart(recovery, options))
    cli.say("To start the undone jobs over with new keys, add --restart-undone.");
  const owed = undos.find(({ outcome }) => outcome === "failed" || outcome === "unfinished");
  if (!owed || dryRun) return;
  const why = `skein why ${shortId(owed.jobId ?? owed.undoOf)}`;
  cli.sayNext("Run this command again once the undos can succeed.", ["why", why]);
}

function showUndo(undo: RecoveredUndo, names: string, dryRun: boolean, cli: Cli): void {
  const { undoOf, jobId, outcome, dismissed, message = "", warnings = [] } = undo;
  const { fail, warn } = cli.err.symbols;
  const original = shortId(undoOf) + names;
  const name = `${jobId ? `${shortId(jobId)}, the` : "The"} undo of ${original}`;
  if (outcome === "planned") cli.print(`${jobId}  retry the undo of ${original}\n`);
  else if (outcome !== "succeeded")
    cli.say(
      `${dismissed || (dryRun && outcome === "unfinished") ? warn : fail} ${name}: ${message}`,
    );
  for (const warning of warnings) cli.say(`${warn} ${name}: ${warning}`);
}
