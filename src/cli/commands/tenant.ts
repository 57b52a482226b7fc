// skein tenant erase

import type { Command } from "commander";
import type { Erased } from "../../client/named/erase.ts";
import { plural } from "../../text/format.ts";
import { visibleText } from "../../text/visible-text.ts";
import type { ClusterOptions } from "../connection/connection.ts";
import type { Cli } from "../invocation/cli.ts";
import {
  clusterOptions,
  described,
  dryRunOption,
  jsonOption,
  oneOf,
} from "../invocation/options.ts";

interface EraseFlags extends ClusterOptions {
  readonly app?: string;
  readonly undos?: "run" | "waive";
  readonly dryRun?: boolean;
  readonly timeout?: string;
}

export function defineTenant(tenant: Command, cli: Cli): void {
  described(tenant, "Erase all that the cluster has of a tenant.", ["skein tenant erase acme"]);
  const about =
    "Permanently delete a tenant's jobs, schedules and outbox rows, and wait until their attempts have stopped.\n" +
    "The erasure continues if this command is interrupted. It prints when the last copy outside your backups expires.";
  const erase = described(tenant.command("erase"), about, [
    "skein tenant erase acme --dry-run",
    "skein tenant erase acme --undos run",
  ])
    .argument("<tenant>", "the tenant's exact name")
    .option("--app <name>", "erase only what belongs to this app")
    .option(
      "--undos <choice>",
      "if an undo is owed: run, waive (default: refuse)",
      oneOf("run", "waive"),
    )
    .option("--timeout <time>", "stop waiting after this long");
  clusterOptions(jsonOption(dryRunOption(erase))).action((name: string, flags: EraseFlags) =>
    run(name, flags, cli),
  );
}

async function run(tenant: string, flags: EraseFlags, cli: Cli): Promise<void> {
  const { eraseTenant } = await import("../../client/named/erase.ts");
  const client = await cli.client(flags);
  const { app, undos, dryRun, timeout } = flags;
  let said = "";
  const erased = await eraseTenant(
    (request) => client.request(request, { signal: cli.io.signal }),
    { tenant, app, undos, dryRun, timeout },
    (text) => text !== said && cli.say(`Waiting. ${visibleText((said = text))}`),
  );
  if (flags.json) return cli.json(erased);
  if (dryRun) return cli.say(`Would erase ${whatText(erased)}.`);
  const { copiesExpireAt: at, copiesKept = "" } = erased;
  const copies = at ? `The last copy expires by ${at.toISOString()}.` : copiesKept;
  cli.say(
    `${cli.err.symbols.ok} Erased ${whatText(erased)}.\n${copies} Backups keep their own copies.`,
  );
}

function whatText({ tenant, app, jobs, schedules, outboxRows }: Erased): string {
  const counts = `${plural(jobs, "job")}, ${plural(schedules, "schedule")} and ${plural(outboxRows, "outbox row")}`;
  return `${counts} of tenant ${visibleText(tenant)}${app === undefined ? "" : ` in app ${app}`}`;
}
