// Applies one change to all jobs that match a filter. The number of jobs is checked only with --expect, because it keeps
// changing while jobs flood in.

import { inParts, refusalText } from "../../client/bulk-parts.ts";
import type { BulkView } from "../../client/index.ts";
import { SkeinError } from "../../protocol/errors.ts";
import type { BulkItem } from "../../protocol/routes/bulk-view.ts";
import type { Cli } from "./cli.ts";
import { usageError } from "../text/errors.ts";
import { exitCodes } from "../process/exit-codes.ts";
import { count, plural, shortId } from "../../text/format.ts";

export interface BulkOptions {
  readonly filter?: string;
  readonly expect?: number;
  readonly dryRun?: boolean;
  readonly json?: boolean | undefined;
}

interface Change {
  /** The verb and its past participle, such as "cancel" and "cancelled". */
  readonly verb: string;
  readonly done: string;
  readonly ask: (body: {
    filter: string;
    expectedCount?: number;
    upTo?: number | undefined;
    limit?: number;
    dryRun: boolean;
  }) => Promise<BulkView>;
}

/** Checks that the user gave either ids or a filter, but not both. `state` appears in the example. */
export function checkSelection(
  words: readonly string[],
  { filter, expect }: BulkOptions,
  state = "failed",
): void {
  const example = `Specify ids, or --filter 'state:${state} label.team=x'.`;
  if (words.length === 0 && filter === undefined)
    throw usageError("No jobs were specified.", example);
  if (words.length > 0 && filter !== undefined) {
    throw usageError("Ids and --filter cannot be combined.", example);
  }
  if (expect !== undefined && filter === undefined) {
    throw usageError("--expect requires --filter.", example);
  }
}

export async function changeMatching(
  filter: string,
  options: BulkOptions,
  change: Change,
  cli: Cli,
): Promise<void> {
  const { expect, dryRun = false, json = false } = options;
  const selection = { filter, ...(expect !== undefined && { expectedCount: expect }) };
  const plan = await change.ask({ ...selection, dryRun: true }).catch((error: unknown) => {
    if (error instanceof SkeinError && error.code === "too_large") return undefined;
    throw error;
  });
  if (!plan)
    return showChange(await changeInParts(filter, options, change, cli), options, change, cli);
  if (plan.note !== undefined && !json) cli.say(plan.note);
  const { upTo } = plan;
  const view =
    dryRun || plan.matched === 0
      ? plan
      : await change.ask({ ...selection, ...(upTo !== undefined && { upTo }), dryRun: false });
  // A row that has become a job since the dry run is beyond `upTo`.
  showChange({ ...view, missedRows: view.missedRows ?? plan.missedRows }, options, change, cli);
  if (json) return;
  if (view.note !== undefined && view.note !== plan.note) cli.say(view.note);
}

/** For more jobs than one request takes. */
async function changeInParts(
  filter: string,
  { expect, dryRun = false, json }: BulkOptions,
  { ask }: Change,
  cli: Cli,
): Promise<BulkView> {
  // The count and the change have the same bound, so the change takes no job that was created after the count.
  const { upTo, note, missedRows } = await ask({ filter, dryRun: true, limit: 1 });
  if (note !== undefined && !json) cli.say(note);
  const pass = async (isDry: boolean): Promise<BulkView> => {
    const { items, done } = await inParts((part) => ask({ filter, upTo, dryRun: isDry, ...part }));
    return { matched: items.length, done, dryRun: isDry, note, missedRows, items };
  };
  if (expect === undefined) return pass(dryRun);
  const plan = await pass(true);
  if (plan.matched === expect) return dryRun ? plan : pass(false);
  const message = `${plan.matched} jobs match, not ${expect}. Nothing was changed.`;
  throw new SkeinError("count_differs", message, { hint: "List them with --dry-run." });
}

/** Prints a response or its dry run, except for the note, and sets the exit code. */
export function showChange(
  view: BulkView,
  { json, dryRun }: BulkOptions,
  { verb, done }: Change,
  cli: Cli,
): void {
  // If no job matches, the view is that of a dry run which the user has not asked for.
  const missedRows = dryRun ? 0 : (view.missedRows ?? 0);
  if (missedRows > 0)
    cli.say(
      `${cli.err.symbols.fail} ${plural(missedRows, "row")} of the outbox could not be ${done}.`,
    );
  if (missedRows > 0 || (!view.dryRun && view.done < view.matched))
    cli.exitCode = view.done > 0 ? exitCodes.partly : exitCodes.failed;
  if (json) return cli.json(view);
  if (view.matched === 0) return cli.say(`No matching job can be ${done}.`);
  if (view.dryRun) {
    const refused = view.items.filter(({ ok }) => !ok);
    for (const { id, ok } of view.items) if (ok) cli.print(`${id}\n`);
    for (const item of view.items) sayAbout(item, cli);
    const some = refused.length > 0 ? `${count(view.matched - refused.length)} of ` : "";
    return cli.say(`Would ${verb} ${some}${plural(view.matched, "job")}.`);
  }
  for (const item of view.items) sayAbout(item, cli);
  if (view.done > 0) cli.say(`${cli.err.symbols.ok} ${plural(view.done, "job")} ${done}.`);
}

/** Prints why the change was refused for a job, or the warning about that job. */
export function sayAbout(item: BulkItem, cli: Cli, name = shortId(item.id)): void {
  const { ok, cancelled, warnings = [] } = item;
  const { fail, warn } = cli.err.symbols;
  if (!ok) cli.say(`${cancelled ? warn : fail} ${name}: ${refusalText(item)}`);
  for (const warning of warnings) cli.say(`${warn} ${name}: ${warning}`);
}
