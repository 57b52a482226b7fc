// skein job release

import type { Command } from "commander";
import type { BulkView } from "../../client/index.ts";
import type { ClusterOptions } from "../connection/connection.ts";
import type { BulkOptions } from "../invocation/bulk-jobs.ts";
import type { Cli } from "../invocation/cli.ts";
import { jobArgument } from "../invocation/id-arguments.ts";
import { bulkOptions } from "../invocation/lists.ts";
import { clusterOptions, described, dryRunOption, jsonOption } from "../invocation/options.ts";

const about =
  "Release parked jobs, so that the versions that have refused them try them again.\n" +
  "A new version tries each parked job automatically. Release jobs if you have removed the cause without one, or to raise their limits on steps.\n" +
  "A job keeps its steps, and is parked again if its workflow is still refused.";

export function defineRelease(release: Command, cli: Cli): void {
  described(release, about, [
    "skein job release 4f2a",
    "skein job release --filter task:order --dry-run",
    "skein job release --filter state:parked",
  ]);
  bulkOptions(release.argument("[job...]", 'ids, or "-" for ids on stdin'));
  clusterOptions(jsonOption(dryRunOption(release))).action(
    async (words: readonly string[], options: ClusterOptions & BulkOptions) => {
      const { changeMatching, checkSelection, showChange } =
        await import("../invocation/bulk-jobs.ts");
      checkSelection(words, options, "parked");
      const client = await cli.client(options);
      const ask = (body: object): Promise<BulkView> =>
        client.releaseJobs(body, { signal: cli.io.signal });
      const change = { verb: "release", done: "released", ask };
      if (options.filter !== undefined) return changeMatching(options.filter, options, change, cli);
      const { idsFrom } = await import("../invocation/bulk.ts");
      const { byIds } = await import("../../client/bulk-parts.ts");
      const ids = (await idsFrom(words, cli)).map(jobArgument);
      const view = await byIds(ask, ids, options.dryRun ?? false);
      if (view.note !== undefined && !options.json) cli.say(view.note);
      showChange(view, options, change, cli);
    },
  );
}
