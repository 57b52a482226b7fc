// skein status: prints the cluster's verdict, followed by its key numbers.

import type { Command } from "commander";
import type { AnyView } from "../../client/index.ts";
import type { Cli } from "../invocation/cli.ts";
import { fromLeader } from "../connection/connection.ts";
import {
  ago,
  count,
  duration,
  listed,
  plural,
  raiseLevelAdvice,
  sizeText,
} from "../../text/format.ts";
import { readOptions, described, jsonOption, wholeNumber } from "../invocation/options.ts";
import { fieldList, paintedCounts, unfinishedText } from "../text/render.ts";
import { wrapped, type Suggestion } from "../text/wrap.ts";
import type { WaitOptions } from "../watch/until-whole.ts";
import { shownTasks } from "../../display/shown-states.ts";
import { endStates } from "../../protocol/model.ts";

type Status = AnyView<"status">;
type Ask = Awaited<ReturnType<Cli["routes"]>>;

export function defineStatus(status: Command, cli: Cli): void {
  described(status, "Show a summary of the cluster.", [
    "skein status",
    "skein status --at 14:03",
    "skein status --json",
    "skein status --wait --workers 3",
  ]);
  status
    .option(
      "--wait",
      "first wait until there is a leader and all masters are reachable and caught up",
    )
    .option("--workers <n>", "with --wait: also wait for this many active workers", wholeNumber(0))
    .option("--timeout <time>", "with --wait: give up with exit code 6 (default: 10m)");
  readOptions(jsonOption(status)).action(async (options: WaitOptions) => {
    if ((options.wait ?? options.workers ?? options.timeout) !== undefined) {
      await (await import("../watch/until-whole.ts")).untilWhole(options, cli);
    }
    const ask = await cli.routes(options);
    const view: AnyView<"status"> = await fromLeader(cli, (how) => ask("status", {}, how));
    if (options.json) return cli.json(view);
    cli.print(statusPage(view, await taskErrors(view, ask, cli), cli));
  });
}

const errorsMax = 3;
const errorsWaitMs = 2_000;

/** The newest error of each of the worst named tasks. They come from the archive, which has no historical states. */
async function taskErrors(view: Status, ask: Ask, cli: Cli): Promise<string[]> {
  if (cli.past || view.tasks.failed + view.phases.tasks.retrying === 0) return [];
  const signal = AbortSignal.any([cli.io.signal, AbortSignal.timeout(errorsWaitMs)]);
  try {
    const query = { limit: errorsMax };
    const { items } = await ask("appActivity", { query }, { signal, retryMs: 0 });
    return items.flatMap(({ task, error }) => (error ? `${task}: ${error.text}` : []));
  } catch {
    // The status matters most when the master is failing, so a failure of this extra read is ignored.
    return [];
  }
}

function statusPage(view: Status, errors: readonly string[], cli: Cli): string {
  const style = cli.out;
  const { journal, master, workers, slots, places, jobs } = view;
  const { cordoned = 0 } = workers;
  const ill = Object.entries({
    suspect: workers.suspect,
    draining: workers.draining - cordoned,
    cordoned,
    lost: workers.lost,
  }).flatMap(([word, n]) => (n > 0 ? [style.yellow(`${n} ${word}`)] : []));
  const snapshot =
    view.snapshot === null ? "no snapshot yet" : `snapshot at ${count(view.snapshot.index)}`;
  const batches = plural(journal.index, "batch", "batches");
  const size = journal.bytes === undefined ? "" : sizeText(journal.bytes);
  const page = fieldList(
    [
      ["workers", [`${workers.active} active`, ...ill].join(", ")],
      ["cpu", slots.cpu > 0 ? `${slots.used} of ${slots.cpu} in use` : undefined],
      [
        "concurrency",
        places && `${count(places.used)} of ${count(places.total)} in use on hosted workers`,
      ],
      [
        "jobs",
        `${unfinishedText(jobs.unfinished, view.phases, style)}, ${count(jobs.finished)} finished`,
      ],
      ["tasks", tasksText(view, cli)],
      ["errors", errors.join("\n")],
      ["services", servicesText(view)],
      ["leader", leaderText(view, cli)],
      ["masters", mastersText(view, cli)],
      ["version", master && `${master.version} (node ${master.node}, pid ${master.pid})`],
      ["level", levelCapText(view)],
      ["journal", [journal.engine, batches, size, snapshot].filter(Boolean).join(", ")],
      ...storeFields(view, cli),
      ["ids", idsText(view)],
      ["history", historyText(view, cli)],
      ["memory", memoryText(view)],
      ["survives", view.survives],
    ],
    style,
  );
  const steps: readonly Suggestion[] = [
    ["workers", "skein worker list"],
    ["jobs", "skein job list"],
    ...(errors.length > 0 ? [["errors", "skein app get"] as const] : []),
    ...(view.asks ? [["held", "skein job list --filter asks:true"] as const] : []),
    ...(view.phases.tasks.parked > 0
      ? [["parked", "skein job list --state parked --children"] as const]
      : []),
    ...(view.services ? [["services", "skein service list"] as const] : []),
  ];
  const verdict = wrapped(cli.past?.localText(view.verdict) ?? view.verdict, style.width).join(
    "\n",
  );
  return `${style.bold(verdict)}\n\n${page}\n${cli.steps(steps)}`;
}

function levelCapText({ levelHold }: Status): string | undefined {
  if (!levelHold) return undefined;
  const { level, masters, release } = levelHold;
  return `held at ${level} by ${listed(masters)}, for a rollback to ${release}. ${raiseLevelAdvice}`;
}

function tasksText(view: Status, { out }: Cli): string {
  const { tasks } = view;
  const ended = endStates.map((word) => [word, tasks[word]] as const).filter(([, n]) => n > 0);
  return paintedCounts([...shownTasks(view), ...ended], out);
}

function storeFields({ database, store }: Status, cli: Cli) {
  const { bucket, checkpoint } = store ?? {};
  const room = database && `${sizeText(database.bytes)} of ${sizeText(database.bytesMax)}`;
  const logs = database?.logBytesMax === 0 ? ", no space for logs" : "";
  const newest =
    checkpoint &&
    `at ${count(checkpoint.index)}, taken ${ago(checkpoint.at, cli.now())}, ${sizeText(checkpoint.bytes)}`;
  return [
    ["database", database && `${database.address}, ${room}${logs}`],
    ["bucket", bucket && `${bucket.address}, ${sizeText(bucket.bytes)} of blobs`],
    ["checkpoint", newest === null ? "none yet" : newest],
  ] as const;
}

/** Empty if there are none. */
function servicesText({ services = {} }: Status): string {
  return Object.entries(services)
    .map(([state, n]) => `${count(n)} ${state}`)
    .join(", ");
}

/** Empty for a point-in-time query. */
function idsText({ ids, archive }: Status): string {
  if (!ids || !archive) return "";
  const { bytes, bytesMax, fits, cutBySize } = archive;
  const space = `${sizeText(bytes)} of ${sizeText(fits?.bytes ?? bytesMax)}`;
  const bound = fits ? `, limited by the ${fits.in}` : "";
  const why = cutBySize ? "because the archive is full" : "or until the archive is full";
  const queues = ids.queues.map(({ name, keptMs }) => `${duration(keptMs)} in ${name}`);
  const shorter = queues.length > 0 ? `; only ${listed(queues, 3)}` : "";
  return `remembered for ${duration(ids.keptMs)}, ${why} (${space}${bound})${shorter}`;
}

/** Empty for a point-in-time query, and if the master has no history. */
function historyText({ history }: Status, cli: Cli): string {
  if (!history) return "";
  const space = `${sizeText(history.bytes)} of ${sizeText(history.bytesMax)}`;
  return `begins ${ago(history.since, cli.now())}, ${space}`;
}

function memoryText({ stateBytes, memory }: Status): string {
  if (!memory) return `${sizeText(stateBytes)} of state`;
  const by = memory.master === "" ? "" : `, limited by the ${memory.bound} of ${memory.master}`;
  return `${sizeText(memory.bytes)} of ${sizeText(memory.bytesMax)} for state${by}`;
}

function leaderText({ leader }: Status, cli: Cli): string {
  if (!leader) return cli.out.red("no leader");
  const { id, address, term, since } = leader;
  return `${id} at ${address}, elected ${ago(since, cli.now())} in term ${term}`;
}

/** Describes the masters other than the leader. Empty if there are none. */
function mastersText({ master, masters }: Status, cli: Cli): string {
  if (!master || !masters) return "";
  const { standingBy, away, unknown } = masters;
  const parts = [
    master.leads ? "" : `this is ${master.id}, a standby in term ${master.term}`,
    standingBy.length > 0 ? `${standingBy.join(", ")} on standby` : "",
    away.length > 0 ? cli.out.yellow(`${away.join(", ")} unreachable`) : "",
    unknown.length > 0 ? `no information about ${unknown.join(", ")}` : "",
  ];
  return parts.filter((part) => part !== "").join("; ");
}
