// skein worker get: shows a worker and its latest attempts.

import type { Command } from "commander";
import { orFromLeader, hasUse } from "../../client/from-leader.ts";
import type { AnyView, ListedAttemptView } from "../../client/index.ts";
import { devicesText } from "../../protocol/compute/devices.ts";
import { measuredText } from "../../display/use-text.ts";
import { isTerm } from "../../protocol/filter-fields.ts";
import type { Cli, Reader, ReadOptions } from "../invocation/cli.ts";
import { ago, amount, count, duration, labelText, plural, shortId } from "../../text/format.ts";
import { readOptions, described, jsonOption, wholeNumber } from "../invocation/options.ts";
import { fieldList, state, table } from "../text/render.ts";
import type { Suggestion } from "../text/wrap.ts";
import { startCommand } from "../../protocol/model/workers.ts";
import { tasksRunning } from "../../display/worker-text.ts";

interface GetOptions extends ReadOptions {
  readonly limit: number;
}

export function defineGet(get: Command, cli: Cli): void {
  described(get, "Show a worker and its latest attempts.", ["skein worker get w4"]);
  readOptions(
    jsonOption(get)
      .argument("<worker>")
      .option("--limit <n>", "maximum number of attempts", wholeNumber(1, 1_000), 10),
  ).action(async (id: string, options: GetOptions) => {
    const client = await cli.reader(options);
    const { signal } = cli.io;
    if (options.at !== undefined) return showThen(client, id, options, cli);
    const [worker, attempts] = await Promise.all([
      orFromLeader(
        { signal },
        (call) => client.worker(id, call),
        (one) => hasUse([one]),
      ),
      client.workerAttempts(id, { limit: options.limit }, { signal }),
    ]);
    if (options.json) return cli.json({ ...worker, attempts: attempts.items });
    cli.print(workerPage(worker, cli));
    if (attempts.items.length > 0) cli.print(`\n${attemptTable(attempts.items, cli)}`);
    cli.print(`\n${cli.steps(stepsOf(worker))}`);
  });
}

/** A historical state has no ended attempts, so this lists the tasks that the worker had. */
async function showThen(client: Reader, id: string, options: GetOptions, cli: Cli): Promise<void> {
  const { signal } = cli.io;
  const worker = await client.worker(id, { signal });
  const filter = isTerm("worker", id);
  const tasks = await client.findTasks({ filter, limit: options.limit }, { signal });
  if (options.json) return cli.json({ ...worker, tasks: tasks.items });
  const names = tasks.items.map(({ job, task }) => `${shortId(job)}/${task}`).join(" ");
  const more = tasks.total - tasks.items.length;
  cli.print(workerPage(worker, cli, more > 0 ? `${names} and ${count(more)} more` : names));
}

function workerPage(worker: AnyView<"worker">, cli: Cli, tasks = ""): string {
  const style = cli.out;
  const { amounts, used, lastHour, fault, changed, reason, lastCopies } = worker;
  const since = changed === null ? "" : ` (${ago(changed, cli.now())})`;
  const offers = Object.entries(amounts).map(
    ([name, all]) => `${name} ${amount(name, used[name] ?? 0)}/${amount(name, all)}`,
  );
  const places = worker.places?.map((one) => `${one.of} ${one.name} ${one.used}/${one.limit}`);
  const failed = lastHour && `${count(lastHour.failed)} of ${plural(lastHour.ended, "attempt")}`;
  const ahead = places && worker.ahead === 0 ? "" : `, ${count(worker.ahead)} sent ahead`;
  const asleep = worker.asleep ? `, ${count(worker.asleep)} sleeping` : "";
  const address = worker.address === undefined ? "" : `, at ${worker.address}`;
  return fieldList(
    [
      ["worker", worker.id],
      ["state", `${state(worker.state, style)}${since}${reason === null ? "" : `: ${reason}`}`],
      ["in use", (places ?? offers).join(", ")],
      ["measured", worker.measured && measuredText(worker.measured, used)],
      ["devices", devicesText(worker.devices)],
      ["running", `${count(tasksRunning(worker))}${asleep}${ahead}`],
      ["replicas", worker.services?.map((one) => `${one.replicas} of ${one.name}`).join(", ")],
      ["tasks", tasks],
      ["failed", lastHour?.ended ? `${failed} in the last hour` : undefined],
      ["fault", fault ? style.red(`it ${fault}`) : undefined],
      [
        "data",
        lastCopies
          ? style.red(`it may have the last copy of ${plural(lastCopies, "blob")}`)
          : undefined,
      ],
      ["host", `${worker.hostname}, process ${worker.pid}${address}`],
      ["app", worker.app && `${worker.app.name}, version ${worker.app.version}`],
      places ? ["hosted", "in the app's own process"] : ["pool", worker.pool],
      ["queues", worker.takes?.queues?.join(", ")],
      ["min priority", worker.takes?.priorityMin?.toString()],
      ["max priority", worker.takes?.priorityMax?.toString()],
      ["labels", labelText(worker.labels)],
      ["version", `${worker.version}, node ${worker.node}`],
    ],
    style,
  );
}

function attemptTable(attempts: readonly ListedAttemptView[], cli: Cli): string {
  const style = cli.out;
  const now = cli.now();
  return table<ListedAttemptView>(
    [
      { title: "TASK", cell: ({ job, task }) => `${shortId(job)}/${task}` },
      { title: "NAME", cell: ({ definition }) => definition ?? "", shrinks: true },
      { title: "STATE", cell: (one) => state(one.state, style) },
      { title: "WHY", cell: ({ message, reason }) => message ?? reason ?? "", shrinks: true },
      {
        title: "TOOK",
        cell: ({ runMs }) => (runMs === null ? "" : duration(runMs)),
        align: "right",
      },
      {
        title: "STARTED",
        cell: ({ started }) => (started === null ? "" : ago(started, now)),
        align: "right",
      },
    ],
    attempts,
    style,
  );
}

/** Suggests the commands that apply to the worker's state. */
function stepsOf(worker: AnyView<"worker">): readonly Suggestion[] {
  const { id, state: word, lastCopies, places } = worker;
  const isAway = word === "lost" || word === "gone";
  const start: Suggestion[] =
    isAway && !places ? [["start it on its machine", startCommand(id)]] : [];
  if (lastCopies && word !== "draining") return [...start, ["see what needs it", "skein status"]];
  if (isAway) return [...start, ["remove", `skein worker remove ${id}`]];
  if (word === "cordoned" || word === "draining" || word === "drained") {
    return [["uncordon", `skein worker uncordon ${id}`]];
  }
  return [
    ["cordon", `skein worker cordon ${id}`],
    ["drain", `skein worker drain ${id}`],
  ];
}
