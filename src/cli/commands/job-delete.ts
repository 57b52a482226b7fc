// skein job delete

import type { Command } from "commander";
import type { DeletedView } from "../../protocol/apps/deleted-view.ts";
import { plural, shortId } from "../../protocol/text.ts";
import type { ClusterOptions } from "../connection/connection.ts";
import type { BulkOptions } from "../invocation/bulk-jobs.ts";
import type { Cli } from "../invocation/cli.ts";
import { jobArgument } from "../invocation/id-arguments.ts";
import { bulkOptions } from "../invocation/lists.ts";
import { clusterOptions, described, dryRunOption, jsonOption } from "../invocation/options.ts";

export function defineDelete(remove: Command, cli: Cli): void {
  const about =
    "Cancel a job, and delete it with its children and retries.\n" +
    "Its inputs, results, steps and errors are gone for good. Backups keep them, and so does the history for 9 days.";
  described(remove, about, [
    "skein job delete 4f2a",
    "skein job delete --filter label.customer=7 --dry-run",
    "skein job delete --filter label.customer=7 --expect 12",
  ]);
  const withIds = remove.argument("[job...]", 'ids, or "-" for ids on stdin');
  clusterOptions(jsonOption(dryRunOption(bulkOptions(withIds)))).action(
    (words: readonly string[], options: ClusterOptions & BulkOptions) => run(words, options, cli),
  );
}

async function run(words: readonly string[], options: ClusterOptions & BulkOptions, cli: Cli) {
  const { changeMatching, checkSelection } = await import("../invocation/bulk-jobs.ts");
  checkSelection(words, options);
  const client = await cli.client(options);
  const { signal } = cli.io;
  const { filter, dryRun = false, json } = options;
  if (filter !== undefined) {
    const ask: Parameters<typeof changeMatching>[2]["ask"] = (asked) =>
      client.deleteJobs(asked, { signal });
    return changeMatching(filter, options, { verb: "delete", done: "deleted", ask }, cli);
  }
  const { forEach, idsFrom } = await import("../invocation/bulk.ts");
  const refs = (await idsFrom(words, cli)).map(jobArgument);
  const items = await forEach(refs, cli, async (ref) => {
    // A mistyped id must be an error, and only a whole id is safe to send twice.
    const job = await client.job(ref, { signal });
    if (dryRun) {
      const what = `job ${shortId(job.id)} (${job.task}, ${job.state})`;
      if (!json) cli.say(`Would delete ${what} with its children and retries.`);
      return job;
    }
    const deleted = await client.deleteJob(job.id, { signal });
    if (!json) cli.say(`${cli.err.symbols.ok} ${deletedText(deleted)}`);
    return deleted;
  });
  if (json) cli.json({ dryRun, items });
}

function deletedText({ id, jobs, pending }: DeletedView): string {
  const others =
    jobs > 1 ? `, with ${plural(jobs - 1, "child or retry", "children and retries")}` : "";
  const later = pending > 0 ? " The data goes as soon as the attempts have stopped." : "";
  return `Job ${shortId(id)} is deleted${others}.${later}`;
}
