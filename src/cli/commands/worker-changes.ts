// skein worker cordon|uncordon|remove

import type { Command } from "commander";
import type { Client } from "../../client/index.ts";
import { forEach } from "../invocation/bulk.ts";
import type { Cli } from "../invocation/cli.ts";
import type { ClusterOptions } from "../connection/connection.ts";
import { plural } from "../../text/format.ts";
import { clusterOptions, described, dryRunOption, jsonOption } from "../invocation/options.ts";
import { loadText } from "../../display/worker-text.ts";

interface ChangeOptions extends ClusterOptions {
  readonly dryRun?: boolean;
  readonly reason?: string;
  readonly force?: boolean;
}

interface Change {
  readonly would: string;
  readonly done: string;
  readonly change: (client: Client, id: string, options: ChangeOptions) => Promise<unknown>;
}

export function defineCordon(command: Command, cli: Cli): void {
  described(
    command,
    "Stop assigning new tasks to a worker. It stays up, and running tasks continue.",
    ['skein worker cordon w4 --reason "driver upgrade"'],
  );
  define(command.option("--reason <text>", "shown on the worker and in events"), cli, {
    would: "Would cordon it",
    done: "is cordoned",
    change: (client, id, { reason }) =>
      client.cordonWorker(id, reason === undefined ? {} : { reason }, { signal: cli.io.signal }),
  });
}

export function defineUncordon(command: Command, cli: Cli): void {
  described(command, "Resume assigning tasks to a worker.", ["skein worker uncordon w4"]);
  define(command, cli, {
    would: "Would uncordon it",
    done: "is accepting tasks again",
    change: (client, id) => client.cordonWorker(id, { undo: true }, { signal: cli.io.signal }),
  });
}

export function defineRemove(command: Command, cli: Cli): void {
  described(command, "Remove a worker that is lost or gone.", ["skein worker remove w4"]);
  command.option(
    "--force",
    "even if it has the last copy of data; a pool then deletes its machine",
  );
  define(command, cli, {
    would: "Would remove it",
    done: "was removed",
    change: async (client, id, { force = false }) => {
      await client.forgetWorker(id, { signal: cli.io.signal, force });
      return { id, done: true };
    },
  });
}

function define(command: Command, cli: Cli, { would, done, change }: Change): void {
  clusterOptions(jsonOption(dryRunOption(command.argument("<worker...>")))).action(
    async (ids: readonly string[], options: ChangeOptions) => {
      const client = await cli.client(options);
      const { signal } = cli.io;
      const items = await forEach(ids, cli, async (id) => {
        if (options.dryRun) {
          const worker = await client.worker(id, { signal });
          const has = `worker ${id} is ${worker.state}, ${loadText(worker)}`;
          const data = worker.lastCopies
            ? ` It may have the last copy of ${plural(worker.lastCopies, "blob")}.`
            : "";
          if (!options.json) cli.say(`${would}: ${has}.${data}`);
          return worker;
        }
        const changed = await change(client, id, options);
        if (!options.json) cli.say(`${cli.err.symbols.ok} Worker ${id} ${done}.`);
        return changed;
      });
      if (options.json) cli.json({ dryRun: options.dryRun ?? false, items });
    },
  );
}
