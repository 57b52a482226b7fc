// skein service list|get|set|restart|rollback|remove

import type { Command } from "commander";
import type { Client } from "../../../client/index.ts";
import { delay } from "../../../lib/abort.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import type { ServiceDetailView } from "../../../protocol/services/service-views.ts";
import { fromLeader } from "../../connection/connection.ts";
import type { Cli, ReadOptions } from "../../invocation/cli.ts";
import { readOptions, described, dryRunOption, jsonOption } from "../../invocation/options.ts";
import { changeOptions, followChange, type ChangeOptions } from "../../services/follow-change.ts";
import { changeOf, serviceOptions, type ServiceFlags } from "../../services/service-flags.ts";
import { versionNumber } from "../../services/service-name.ts";
import { servicePage, serviceTable } from "../../services/service-text.ts";
import { checkAmountNames } from "../../submit/amount-names.ts";
import { usageError } from "../../text/errors.ts";
import { plural } from "../../../text/format.ts";

interface DryRunOptions extends ChangeOptions {
  readonly dryRun?: boolean;
}

const pollMs = 1_000;

export function defineService(service: Command, cli: Cli): void {
  described(service, "Inspect and manage the services started by `skein serve`.", [
    "skein service list",
    "skein service set web --replicas 2..10",
    "skein service rollback web",
  ]);
  defineList(service.command("list"), cli);
  defineGet(service.command("get"), cli);
  defineSet(service.command("set"), cli);
  defineRestart(service.command("restart"), cli);
  defineRollback(service.command("rollback"), cli);
  defineRemove(service.command("remove"), cli);
}

function defineList(list: Command, cli: Cli): void {
  described(list, "List services with their replicas and calls.", []);
  readOptions(jsonOption(list)).action(async (options: ReadOptions) => {
    const client = await cli.reader(options);
    const page = await fromLeader(cli, (call) => client.services(call));
    if (options.json) return cli.json(page);
    if (page.items.length > 0) return void cli.print(serviceTable(page.items, cli.out));
    cli.sayNext("No services yet.", ["start one", "skein serve FILE"]);
  });
}

function defineGet(get: Command, cli: Cli): void {
  described(get, "Show a service with its settings, versions and replicas.", [
    "skein service get web",
  ]);
  readOptions(jsonOption(get.argument("<service>"))).action(
    async (name: string, options: ReadOptions) => {
      const client = await cli.reader(options);
      const service = await fromLeader(cli, (call) => client.service(name, call));
      if (options.json) return cli.json(service);
      cli.print(servicePage(service, cli));
    },
  );
}

function defineSet(set: Command, cli: Cli): void {
  const about = `Change a service's settings.

Replicas and routes change immediately. Any other setting deploys a new version.`;
  described(set, about, [
    "skein service set web --replicas 2..10",
    "skein service set web --route example.com --route www.example.com",
    "skein service set web --env DATABASE_URL --env OLD_KEY=",
  ]);
  changeOptions(serviceOptions(set.argument("<service>"))).action(
    async (name: string, options: ChangeOptions & ServiceFlags) => {
      const change = changeOf(options, cli.io.env);
      if (Object.keys(change).length === 0) {
        throw usageError("Nothing to set.", "`skein service set --help` lists the settings.");
      }
      const client = await cli.client(options);
      await checkAmountNames(options, client);
      await followChange(client, { name, change }, options, cli);
    },
  );
}

function defineRestart(restart: Command, cli: Cli): void {
  described(restart, "Replace all replicas by deploying the same code as a new version.", [
    "skein service restart web",
  ]);
  changeOptions(restart.argument("<service>")).action(
    async (name: string, options: ChangeOptions) =>
      followChange(await cli.client(options), { name, change: { restart: true } }, options, cli),
  );
}

function defineRollback(rollback: Command, cli: Cli): void {
  const about = `Abort a deploy in progress, or roll back to the previous version.

Nothing is built or uploaded. The version is restored with its files and settings.`;
  described(rollback, about, ["skein service rollback web", "skein service rollback web --to 3"]);
  rollback
    .argument("<service>")
    .option("--to <version>", "roll back to this version", versionNumber);
  changeOptions(dryRunOption(rollback)).action(
    async (name: string, options: DryRunOptions & { readonly to?: number }) => {
      const client = await cli.client(options);
      // The request names the target version, so that a repeated request does not roll back twice.
      const service = await client.service(name, { signal: cli.io.signal, strong: true });
      const version = options.to ?? service.rollbackTo ?? refuseRollback(service);
      if (!options.dryRun) return followChange(client, { name, change: { version } }, options, cli);
      if (options.json) return cli.json({ dryRun: true, name, version });
      cli.say(`Would roll back ${name} to v${version}.`);
    },
  );
}

function refuseRollback({ name, versions }: ServiceDetailView): never {
  const hint =
    versions.length > 1
      ? `\`skein service get ${name}\` lists its versions. Choose one with --to.`
      : `Deploy another version, or stop it with \`skein service remove ${name}\`.`;
  throw new SkeinError(
    "conflict",
    `${name} has no earlier version that was deployed successfully.`,
    {
      hint,
    },
  );
}

function defineRemove(remove: Command, cli: Cli): void {
  described(remove, "Stop a service, and delete its versions, settings and secrets.", [
    "skein service remove web",
  ]);
  changeOptions(dryRunOption(remove.argument("<service>"))).action(
    async (name: string, options: DryRunOptions) => {
      const client = await cli.client(options);
      const { signal } = cli.io;
      if (options.dryRun) {
        const service = await client.service(name, { signal });
        if (options.json) return cli.json({ dryRun: true, service });
        const replicas = plural(service.replicaList.length, "replica");
        return cli.say(
          `Would remove ${name} with ${replicas} and ${plural(service.versions.length, "version")}.`,
        );
      }
      let { done } = await client.removeService(name, {
        signal,
        waitMs: options.detach ? 0 : pollMs,
      });
      while (!done && !options.detach) {
        cli.progress(`${name} no longer receives calls. Waiting for its replicas to stop`);
        done = await isGone(client, name, signal);
      }
      cli.progress("");
      if (options.json) return cli.json({ name, done });
      cli.say(done ? `${cli.err.symbols.ok} ${name} was removed.` : `${name} is being removed.`);
    },
  );
}

/** Only reads, because repeating the removal could delete a new service of the same name. */
async function isGone(client: Client, name: string, signal: AbortSignal): Promise<boolean> {
  await delay(pollMs / 4, signal);
  const { items } = await client.services({ signal });
  return !items.some((one) => one.name === name && one.state === "removing");
}
