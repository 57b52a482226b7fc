// skein job recover

import type { Command } from "commander";
import type { RecoveredUndo, Recovery, RecoveryChoices } from "../../client/recovery.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { count, plural, shortId } from "../../protocol/text.ts";
import type { ClusterOptions } from "../connection/connection.ts";
import type { BulkOptions } from "../invocation/bulk-jobs.ts";
import type { Cli } from "../invocation/cli.ts";
import { jobArgument } from "../invocation/id-arguments.ts";
import { bulkOptions } from "../invocation/lists.ts";
import { clusterOptions, described, dryRunOption, jsonOption } from "../invocation/options.ts";
import { exitCodes } from "../process/exit-codes.ts";

interface RecoverOptions extends ClusterOptions, BulkOptions, RecoveryChoices {
  readonly timeout?: string;
}

export function defineRecover(recover: Command, cli: Cli): void {
  const about =
    "Retry failed jobs after an outage, their failed undos first.\n" +
    "Each failed undo is retried once. When the undos have finished, the jobs resume with their completed steps and keys, oldest first.\n" +
    "A job that was undone can only start over, which requires --restart-undone.\n" +
    "A job that could only replay its error is skipped, with the command that runs the failed step again.\n" +
    "Jobs that have a retry are skipped, so the command is safe to repeat. Cancelled jobs and children are skipped unless the filter names them.";
  described(recover, about, [
    "skein job recover --filter 'queue:orders ended>2h' --restart-undone --dry-run",
    "skein job recover --filter 'queue:orders ended>2h' --restart-undone",
    "skein job recover 4f2a",
  ]);
  bulkOptions(recover.argument("[job...]", 'ids, or "-" for ids on stdin'))
    .option("--restart-undone", "start the undone jobs over, with new keys")
    .option(
      "--overtaken-undos",
      "also retry undos whose id, unique name or ordered key a later job has taken",
    )
    .option("--timeout <time>", "how long to wait for the undos (default: 5m)");
  clusterOptions(jsonOption(dryRunOption(recover))).action(
    async (words: readonly string[], options: RecoverOptions) => {
      const { dryRun, undos, jobs, note } = await run(words, options, cli);
      const recovery = { dryRun, undos, jobs, note };
      if (!dryRun) cli.exitCode = exitCodeOf(recovery);
      if (options.json) cli.json(recovery);
      else await show(recovery, options, cli);
    },
  );
}

async function run(words: readonly string[], options: RecoverOptions, cli: Cli): Promise<Recovery> {
  const { checkSelection } = await import("../invocation/bulk-jobs.ts");
  const { idsFrom } = await import("../invocation/bulk.ts");
  const { parseDuration } = await import("../../protocol/data/duration.ts");
  const { planRecovery, runRecovery } = await import("../../client/recovery.ts");
  checkSelection(words, options);
  const { filter, expect, timeout } = options;
  const timeoutMs = timeout === undefined ? undefined : parseDuration(timeout, "--timeout");
  const selection =
    filter === undefined ? { ids: (await idsFrom(words, cli)).map(jobArgument) } : { filter };
  const client = await cli.client(options);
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

function exitCodeOf({ undos, jobs }: Recovery): number {
  if (undos.some(({ outcome }) => outcome === "unfinished")) return exitCodes.timeout;
  const results = [
    ...undos.filter(({ dismissed }) => !dismissed).map(({ outcome }) => outcome === "succeeded"),
    ...jobs.filter(({ cancelled }) => !cancelled).map(({ ok }) => ok),
  ];
  if (!results.includes(false)) return exitCodes.ok;
  return results.includes(true) ? exitCodes.partly : exitCodes.failed;
}

/** As with `job retry`, stdout gets the ids of the new jobs. A dry run prints its plan there. */
async function show(recovery: Recovery, choices: RecoveryChoices, cli: Cli): Promise<void> {
  const { sayAbout } = await import("../invocation/bulk-jobs.ts");
  const { namesText, recoverySummary } = await import("../../client/recovery-text.ts");
  const { dryRun, undos, jobs, note } = recovery;
  for (const undo of undos) showUndo(undo, namesText(undo), dryRun, cli);
  for (const item of jobs) {
    if (item.job) cli.print(`${item.job}\n`);
    const [action, names] = [item.undone ? "start over" : "resume", namesText(item)];
    if (dryRun && item.ok) cli.print(`${item.id}  ${action}${names}\n`);
    sayAbout(item, cli, shortId(item.id) + names);
  }
  if (note !== undefined) cli.say(note);
  const isInDoubt = jobs.some(({ undone, warnings }) => !undone && warnings?.length);
  const isClean =
    !dryRun &&
    !isInDoubt &&
    exitCodeOf(recovery) === exitCodes.ok &&
    jobs.length + undos.length > 0;
  cli.say(`${isClean ? `${cli.err.symbols.ok} ` : ""}${recoverySummary(recovery)}`);
  if (!choices.restartUndone && jobs.some(({ undone, cancelled }) => undone && !cancelled))
    cli.say("To start the undone jobs over with new keys, add --restart-undone.");
  if (undos.some(({ overtaken }) => overtaken))
    cli.say("If the refused undos cannot harm the later jobs, add --overtaken-undos.");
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
