// skein worker: runs a worker in this process. Also defines skein worker list|drain.

import { Option, type Command } from "commander";
import { orFromLeader, hasUse } from "../../client/from-leader.ts";
import type { AnyItem } from "../../client/index.ts";
import { measuredText } from "../../display/use-text.ts";
import { parseDuration } from "../../protocol/units/sizes.ts";
import { delay } from "../../lib/abort.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { workerStates } from "../../protocol/model/workers.ts";
import { forEach } from "../invocation/bulk.ts";
import type { Cli, ReadOptions } from "../invocation/cli.ts";
import { findCluster, type ClusterOptions } from "../connection/connection.ts";
import { runWorker, workerOptions, type WorkerFlags } from "../daemon/run-worker.ts";
import { exitCodes } from "../process/exit-codes.ts";
import { amount, count, duration, labelText, plural, sizeText } from "../../text/format.ts";
import {
  filterOption,
  filterQuery,
  labelOption,
  printPage,
  sayPart,
  take,
} from "../invocation/lists.ts";
import type { FilterOptions } from "../invocation/lists.ts";
import {
  clusterOptions,
  collected,
  described,
  dryRunOption,
  jsonOption,
  locationOptions,
  readOptions,
  showOptions,
  someOf,
  wholeNumber,
} from "../invocation/options.ts";
import { inProject } from "../connection/project.ts";
import { state, table } from "../text/render.ts";
import { defineCordon, defineRemove, defineUncordon } from "./worker-changes.ts";
import { defineGet } from "./worker-get.ts";
import { tokenFileOf, withListenVariables, withSharedToken } from "../daemon/variables.ts";
import { countPermits } from "../../protocol/apps/permits.ts";
import { drainEffect, loadText, tasksRunning } from "../../display/worker-text.ts";

const pollMs = 500;

interface WorkerOptions extends ClusterOptions, WorkerFlags {
  readonly master?: readonly string[];
}

export function defineWorker(worker: Command, cli: Cli): void {
  described(worker, "Run a worker, which offers this machine's resources and runs tasks.", [
    "skein worker",
    "skein worker --app ./dist/jobs.js --env-file .env",
    "skein worker --cpus 4 --memory 8GiB --label rack=a --amount license=2",
    "skein worker list",
    "skein worker drain w4 --wait",
  ]);
  workerOptions(
    jsonOption(worker, "once started, print one line of JSON")
      .option("--master <url>", "address of a master; may be repeated (SKEIN_URL)", collected)
      .option("--port <port>", "port for serving data (default: 7421)", wholeNumber(0, 65_535))
      .option(
        "--health-port <port>",
        "plain HTTP port for /livez and /readyz",
        wholeNumber(1, 65_535),
      )
      .option("--listen <address>", "serve other machines on this address only")
      .option("--advertise <address>", "address that others connect to, for example behind NAT")
      .addOption(new Option("--relay-output", "send the app's output to `skein up`").hideHelp())
      .addOption(
        new Option(
          "--leave-blobs",
          "exit without a hand-over, as `skein up` keeps the disk",
        ).hideHelp(),
      ),
  );
  showOptions(locationOptions(worker, { isDaemon: true })).action(async (given: WorkerOptions) => {
    const env = withSharedToken("worker", cli.io.env);
    const options = inProject({ ...given, url: given.master?.join(",") ?? given.url }, env);
    const cluster = await findCluster(options, env);
    const tokenFile = tokenFileOf("worker", options.tokenFile, cli.io.env);
    await runWorker(withListenVariables(options, cli.io.env), cli, { ...cluster, tokenFile });
  });
  defineList(worker.command("list"), cli);
  defineGet(worker.command("get"), cli);
  defineDrain(worker.command("drain"), cli);
  defineCordon(worker.command("cordon"), cli);
  defineUncordon(worker.command("uncordon"), cli);
  defineRemove(worker.command("remove"), cli);
}

type WorkerItem = AnyItem<"workers">;

interface ListOptions extends ReadOptions, FilterOptions {
  readonly limit: number;
}

function defineList(list: Command, cli: Cli): void {
  described(list, "List workers with their resources and running tasks.", [
    "skein worker list --state lost,gone",
    "skein worker list --filter 'state:active label.rack=a' --json | jq -r '.items[].id'",
  ]);
  const narrowed = labelOption(
    jsonOption(list)
      .option("--state <state>", workerStates.join(", "), someOf(...workerStates))
      .option("--pool <name>", "workers in this pool"),
    "workers with this label",
  );
  readOptions(
    filterOption(narrowed).option("--limit <n>", "maximum number to show", wholeNumber(1), 100),
  ).action(async (options: ListOptions) => {
    const client = await cli.reader(options);
    const query = filterQuery(options);
    const page = await take(options.limit, (part) =>
      orFromLeader(
        { signal: cli.io.signal },
        (call) => client.workers({ ...query, ...part }, call),
        ({ items }) => options.at !== undefined || hasUse(items),
      ),
    );
    if (options.json) return printPage(cli, page, "workers", options.limit);
    if (page.total === 0) {
      const none = options.at ? "No workers." : "No workers. Start one: skein worker";
      return cli.say(query.filter ? "No worker matches." : none);
    }
    cli.print(workerTable(page.items, cli));
    for (const { id, state: word, fault } of page.items) {
      if (!fault || word !== "active") continue;
      cli.sayNext(`Worker ${id} ${fault}.`, ["cordon it", `skein worker cordon ${id}`]);
    }
    sayPart(cli, page, "workers", options.limit);
  });
}

function workerTable(workers: readonly WorkerItem[], cli: Cli): string {
  const style = cli.out;
  const use = (name: string) => (worker: WorkerItem) =>
    worker.places
      ? ""
      : `${amount(name, worker.used[name] ?? 0)}/${amount(name, worker.amounts[name] ?? 0)}`;
  const amounts = [
    { title: "CPU", cell: use("cpu"), align: "right" },
    { title: "MEMORY", cell: use("memory"), align: "right" },
  ] as const;
  const places = { title: "CONCURRENCY", cell: concurrencyCell, align: "right" } as const;
  const others = (worker: WorkerItem) =>
    Object.entries(worker.amounts)
      .filter(([name]) => name !== "cpu" && name !== "memory")
      .map(([name, n]) => `${name}=${amount(name, n)}`)
      .join(" ");
  const apps = {
    title: "APP",
    cell: ({ app }: WorkerItem) => (app ? `${app.name} ${app.version}` : ""),
    shrinks: true,
  };
  const measured = {
    title: "USED",
    cell: (one: WorkerItem) => (one.places ? "" : measuredText(one.measured)),
    spare: true,
  };
  const pool = {
    title: "POOL",
    cell: (worker: WorkerItem) => (worker.places ? "" : worker.pool),
    shrinks: true,
  };
  const more = [
    { title: "MORE", cell: others, shrinks: true, spare: true },
    { title: "AHEAD", cell: (one: WorkerItem) => count(one.ahead), align: "right", spare: true },
  ] as const;
  const replicas = {
    title: "REPLICAS",
    cell: (one: WorkerItem) => count(one.replicas ?? 0),
    align: "right",
  } as const;
  const hasOrdinary = workers.some((one) => !one.places);
  return table<WorkerItem>(
    [
      { title: "WORKER", cell: (worker) => worker.id, shrinks: true },
      {
        title: "STATE",
        cell: (worker) =>
          state(worker.state, style) +
          (worker.connected === false && worker.state === "active"
            ? style.yellow(" (not connected)")
            : ""),
      },
      ...(hasOrdinary ? amounts : []),
      ...(workers.some((one) => one.places) ? [places] : []),
      { title: "RUNNING", cell: (worker) => count(tasksRunning(worker)), align: "right" },
      ...(workers.some((one) => one.replicas) ? [replicas] : []),
      ...(workers.some((one) => one.measured) ? [measured] : []),
      ...(workers.some(({ app }) => app) ? [apps] : []),
      ...(hasOrdinary ? [pool] : []),
      { title: "LABELS", cell: (worker) => labelText(worker.labels), shrinks: true, spare: true },
      ...(hasOrdinary ? more : []),
    ],
    workers,
    style,
  );
}

function concurrencyCell({ places }: WorkerItem): string {
  if (!places) return "";
  const { used, total } = countPermits(places);
  return `${count(used)}/${count(total)}`;
}

interface DrainOptions extends ClusterOptions {
  readonly deadline: string;
  readonly exit: boolean;
  readonly reason?: string;
  readonly wait?: boolean;
  readonly dryRun?: boolean;
}

function defineDrain(drain: Command, cli: Cli): void {
  described(
    drain,
    "Let a worker finish its running tasks without accepting new ones.\n`skein worker uncordon` ends a drain.",
    ["skein worker drain w4 --wait"],
  );
  clusterOptions(
    jsonOption(
      dryRunOption(
        drain
          .argument("<worker...>")
          .option(
            "--deadline <time>",
            "after this time, kill remaining tasks and restart them elsewhere",
            "1h",
          )
          .option("--no-exit", "keep the worker running once it is drained")
          .option("--reason <text>", "shown on the worker and in events")
          .option("--wait", "wait until the worker is drained"),
      ),
    ),
  ).action(async (ids: readonly string[], options: DrainOptions) => {
    const client = await cli.client(options);
    const { signal } = cli.io;
    const body = {
      deadlineMs: parseDuration(options.deadline, "--deadline"),
      exit: options.exit,
      ...(options.reason !== undefined && { reason: options.reason }),
    };
    const find = async (id: string) => {
      // Only the leader knows which blobs the worker must still hand over.
      const { items } = await take(Infinity, (part) =>
        client.workers(part, { signal, strong: true }),
      );
      return items.find((one) => one.id === id);
    };
    const workers = await forEach(ids, cli, async (id) => {
      if (options.dryRun) {
        const worker = planned(id, await find(id), options, cli);
        if (!worker?.replicas || options.json) return worker;
        const { services = [] } = await client.worker(id, { signal });
        for (const service of services) cli.say(drainEffect(service));
        return worker;
      }
      const overdueAt = performance.now() + (body.deadlineMs || Infinity);
      const worker = await client.drainWorker(id, body, { signal });
      if (!options.json) sayDrained(worker, options, cli);
      if (!options.wait) return worker;
      return waitDrained(worker, overdueAt, find, cli);
    });
    if (options.json) cli.json({ dryRun: options.dryRun ?? false, items: workers });
  });
}

function planned(
  id: string,
  worker: WorkerItem | undefined,
  { json }: DrainOptions,
  cli: Cli,
): WorkerItem | undefined {
  if (json) return worker;
  if (!worker) {
    cli.exitCode = exitCodes.notFound;
    cli.say(`There is no worker ${id}.`);
  } else cli.say(`Would drain worker ${id}: ${loadText(worker)} on it.`);
  return worker;
}

function sayDrained(worker: WorkerItem, options: DrainOptions, cli: Cli): void {
  const { ok } = cli.err.symbols;
  const limit = duration(parseDuration(options.deadline));
  const end = options.exit ? "It will then exit" : "It will then stay up";
  const running = `${loadText(worker)}, at most ${limit}`;
  const text = `${ok} Draining ${worker.id}: ${running}.${copyingText(worker)} ${end}.`;
  cli.sayNext(text, ["undo", `skein worker uncordon ${worker.id}`]);
}

function copyingText({ copying }: WorkerItem): string {
  if (!copying) return "";
  const what = `${plural(copying.blobs, "blob")} (${sizeText(copying.bytes)})`;
  return ` ${what} ${copying.blobs === 1 ? "is" : "are"} being copied to other workers.`;
}

async function waitDrained(
  worker: WorkerItem,
  overdueAt: number,
  find: (id: string) => Promise<WorkerItem | undefined>,
  cli: Cli,
): Promise<WorkerItem> {
  let now = worker;
  let uncopied = 0;
  // A worker that stays up keeps copying after its deadline.
  while (now.state === "draining" || now.copying || now.lastCopies === null) {
    uncopied = now.copying?.blobs ?? 0;
    const blobs = now.copying ? ` and ${plural(now.copying.blobs, "blob")}` : "";
    cli.progress(`draining ${now.id}: ${plural(now.assigned, "task")}${blobs} left`);
    await delay(pollMs, cli.io.signal);
    now = (await find(now.id)) ?? { ...now, state: "gone", copying: undefined, lastCopies: 0 };
  }
  cli.progress("");
  const wasCutShort =
    now.state === "lost" || (now.state === "gone" && performance.now() >= overdueAt);
  const left = now.lastCopies || (wasCutShort ? uncopied : 0);
  if (left > 0) {
    const message = `Worker ${now.id} is ${now.state}, but it still had ${plural(left, "blob")} to copy.`;
    throw new SkeinError("wait_expired", message, {
      hint: "Keep its disk until `skein status` shows that every blob has a copy.",
    });
  }
  // Somebody may have undone the drain. A cordon causes no copying.
  const isOut = ["drained", "gone", "lost"].includes(now.state);
  const verdict = isOut ? "safe to remove" : "its data has not been copied";
  cli.say(`${cli.err.symbols.ok} Worker ${now.id} is ${now.state}: ${verdict}.`);
  return now;
}
