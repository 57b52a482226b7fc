// skein journal acknowledge BATCH: lists the jobs that a loss of batches holds back, and releases them.

import type { Command } from "commander";
import type { ClusterOptions } from "../../connection/connection.ts";
import type { Cli } from "../../invocation/cli.ts";
import { clusterOptions, described, jsonOption } from "../../invocation/options.ts";
import { usageError } from "../../text/errors.ts";
import { table, type Column } from "../../text/render.ts";
import type { Client } from "../../../client/index.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import type { LossView } from "../../../protocol/past/incident-routes.ts";
import { endedJobsNote, heldBackText, partOfText } from "../../../protocol/past/loss-words.ts";
import { plural } from "../../../protocol/text.ts";

const description = `Acknowledge that batches were lost, which ends that trouble.

It lists the jobs whose once steps and undos the loss holds back, and releases
them. First reconcile those jobs, and the time span that \`skein status\` shows.
This command recovers nothing. See BatchesLost in docs/runbooks.md.`;

interface Options extends ClusterOptions {
  readonly dryRun?: boolean;
}

type Jobs = LossView["items"];

export function defineAcknowledge(acknowledge: Command, cli: Cli): void {
  acknowledge.summary("acknowledge a loss of batches");
  described(acknowledge, description, [
    "skein journal acknowledge 4711 --dry-run",
    "skein journal acknowledge 4711",
  ]);
  acknowledge.argument("<batch>", "the first lost batch, as shown by `skein status`");
  acknowledge.option("-n, --dry-run", "only list the jobs that it would release");
  clusterOptions(jsonOption(acknowledge)).action(async (text: string, options: Options) => {
    if (!/^[1-9]\d{0,14}$/.test(text)) {
      throw usageError(
        `${JSON.stringify(text)} is not a valid batch number.`,
        "`skein status` shows the command for each loss.",
      );
    }
    const batch = Number(text);
    const { dryRun, json } = options;
    const client = await cli.client(options);
    const jobs = await jobsOf(client, batch, cli).catch((error: unknown) => {
      // Only the acknowledgement decides whether an unknown batch is an error.
      if (!dryRun && error instanceof SkeinError && error.code === "not_found") return [];
      throw error;
    });
    if (!json && jobs.length > 0) list(jobs, cli);
    if (!json && dryRun) cli.say(endedJobsNote);
    if (!dryRun) await client.acknowledgeLoss(batch, { signal: cli.io.signal });
    if (json) cli.json({ batch, done: !dryRun, jobs });
    else if (dryRun)
      cli.say(`The loss holds back ${plural(jobs.length, "job")}. Nothing was changed.`);
    else cli.say(`${cli.err.symbols.ok} The loss at batch ${batch} is acknowledged.`);
  });
}

async function jobsOf(client: Client, batch: number, { io: { signal } }: Cli): Promise<Jobs> {
  const jobs: Jobs = [];
  for (let after: number | null = 0; after !== null;) {
    const page: LossView = await client.loss(batch, { after }, { signal, strong: true });
    jobs.push(...page.items);
    after = page.next;
  }
  return jobs;
}

function list(jobs: Jobs, cli: Cli): void {
  const columns: Column<Jobs[number]>[] = [
    { title: "JOB", cell: ({ id }) => id },
    { title: "TASK", cell: ({ task }) => task },
    { title: "ID", cell: ({ callerId = "" }) => callerId },
    ...(jobs.some(({ partOf }) => partOf) ? [{ title: "PART OF", cell: partOfText }] : []),
    { title: "HELD BACK", cell: heldBackText },
  ];
  cli.print(table(columns, jobs, cli.out));
}
