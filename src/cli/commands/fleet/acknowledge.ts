// skein journal acknowledge: lists the jobs that lost commits hold back, and releases them.

import type { Command } from "commander";
import type { ClusterOptions } from "../../connection/connection.ts";
import type { Cli } from "../../invocation/cli.ts";
import { clusterOptions, described, jsonOption } from "../../invocation/options.ts";
import { usageError } from "../../text/errors.ts";
import { table, type Column } from "../../text/render.ts";
import type { LossView } from "../../../protocol/point-in-time/incident-routes.ts";
import { endedJobsNote, heldBackText, partOfText } from "../../../display/lost-commits-text.ts";
import { plural } from "../../../text/format.ts";

const description = `Release the jobs that a restore or lost commits hold back.

Until then, earlier jobs, schedules and hooks do not start, and no once step
begins. First list the jobs with --dry-run, and mark those that ran in the time
span that \`skein status\` shows. See BatchesLost in docs/runbooks.md.`;

interface Options extends ClusterOptions {
  readonly queue?: string;
  readonly retries?: boolean;
  readonly dryRun?: boolean;
}

type Jobs = LossView["items"];

export function defineAcknowledge(acknowledge: Command, cli: Cli): void {
  acknowledge.summary("acknowledge a restore or lost commits");
  described(acknowledge, description, [
    "skein journal acknowledge --dry-run",
    "skein journal acknowledge --queue mail",
    "skein journal acknowledge",
  ]);
  acknowledge.argument("[batch]", "only the lost commits that begin at this batch");
  acknowledge.option("--queue <name>", "release only this queue");
  acknowledge.option("--retries", "only state that no job was retried in the lost span");
  acknowledge.option("-n, --dry-run", "only list the jobs that it would release");
  clusterOptions(jsonOption(acknowledge)).action((text: string | undefined, options: Options) =>
    run(text === undefined ? "all" : batchOf(text), options, cli),
  );
}

function batchOf(text: string): number {
  if (/^[1-9]\d{0,14}$/.test(text)) return Number(text);
  throw usageError(
    `${JSON.stringify(text)} is not a valid batch number.`,
    "Omit it to acknowledge all lost commits.",
  );
}

async function run(asked: number | "all", options: Options, cli: Cli): Promise<void> {
  const { queue, retries, dryRun, json } = options;
  if (retries && (dryRun || queue !== undefined))
    throw usageError(
      "--retries cannot be combined with --queue or --dry-run.",
      "skein journal acknowledge --retries",
    );
  const { signal } = cli.io;
  const client = await cli.client(options);
  const page = (after: number) => client.loss(asked, { after, queue }, { signal, strong: true });
  const first = await page(0);
  const { batch } = first;
  const jobs = retries ? [] : first.items;
  for (let next = retries ? null : first.next; next !== null;) {
    const more = await page(next);
    jobs.push(...more.items);
    next = more.next;
  }
  if (!json && jobs.length > 0) list(jobs, cli);
  const done = !dryRun;
  if (done) await client.acknowledgeLoss(asked, { queue, retries, signal });
  const { ok } = cli.err.symbols;
  const where = queue === undefined ? "" : ` in queue ${queue}`;
  if (json) cli.json({ batch, done, jobs });
  else if (retries) cli.say(`${ok} Jobs that had failed before the lost commits can be retried.`);
  else if (batch === 0) cli.say("No lost commits are waiting for an acknowledgement.");
  else if (done)
    cli.say(
      `${ok} The lost commits are acknowledged, which releases ${plural(jobs.length, "job")}${where}.`,
    );
  else {
    if (jobs.length > 0)
      cli.say(
        "End the jobs that ran in the lost span with `skein task mark JOB succeeded`, because a cancel would run their undos. Then repeat this command without --dry-run.",
      );
    cli.say(endedJobsNote);
    cli.say(
      `The lost commits hold back ${plural(jobs.length, "job")}${where}. Nothing was changed.`,
    );
  }
}

function list(jobs: Jobs, cli: Cli): void {
  const columns: Column<Jobs[number]>[] = [
    { title: "JOB", cell: ({ id }) => id },
    { title: "QUEUE", cell: ({ queue = "" }) => queue },
    { title: "TASK", cell: ({ task }) => task },
    { title: "ID", cell: ({ callerId = "" }) => callerId },
    ...(jobs.some(({ partOf }) => partOf) ? [{ title: "PART OF", cell: partOfText }] : []),
    { title: "HELD BACK", cell: heldBackText },
  ];
  cli.print(table(columns, jobs, cli.out));
}
