// skein worker get: shows a worker and its latest attempts.

import type { Command } from "commander";
import type { ListedAttemptView, WorkerDetailView } from "../../client/index.ts";
import type { Cli } from "../invocation/cli.ts";
import type { ClusterOptions } from "../connection/connection.ts";
import { ago, amount, count, duration, labelText, plural, shortId } from "../text/format.ts";
import { clusterOptions, described, jsonOption, wholeNumber } from "../invocation/options.ts";
import { fieldList, state, table } from "../text/render.ts";
import { stepsText, type Step } from "../text/wrap.ts";

export function defineGet(get: Command, cli: Cli): void {
  described(get, "Show a worker and its latest attempts.", ["skein worker get w4"]);
  clusterOptions(
    jsonOption(get)
      .argument("<worker>")
      .option("--limit <n>", "maximum number of attempts", wholeNumber(1, 1_000), 10),
  ).action(async (id: string, options: ClusterOptions & { readonly limit: number }) => {
    const client = await cli.client(options);
    const { signal } = cli.io;
    const [worker, attempts] = await Promise.all([
      client.worker(id, { signal }),
      client.workerAttempts(id, { limit: options.limit }, { signal }),
    ]);
    if (options.json) return cli.json({ ...worker, attempts: attempts.items });
    cli.print(workerPage(worker, cli));
    if (attempts.items.length > 0) cli.print(`\n${attemptTable(attempts.items, cli)}`);
    cli.print(`\n${stepsText(stepsOf(worker), cli.out)}`);
  });
}

function workerPage(worker: WorkerDetailView, cli: Cli): string {
  const style = cli.out;
  const { amounts, used, lastHour, fault, changed, reason } = worker;
  const since = changed === null ? "" : ` (${ago(changed, cli.io.now())})`;
  const offers = Object.entries(amounts).map(
    ([name, all]) => `${name} ${amount(name, used[name] ?? 0)}/${amount(name, all)}`,
  );
  const failed = `${count(lastHour.failed)} of ${plural(lastHour.ended, "attempt")}`;
  return fieldList(
    [
      ["worker", worker.id],
      ["state", `${state(worker.state, style)}${since}${reason === null ? "" : `: ${reason}`}`],
      ["in use", offers.join(", ")],
      ["running", `${count(worker.running)}, ${count(worker.ahead)} sent ahead`],
      ["failed", lastHour.ended === 0 ? undefined : `${failed} in the last hour`],
      ["fault", fault === null ? undefined : style.red(`it ${fault}`)],
      ["host", `${worker.hostname}, process ${worker.pid}, at ${worker.address}`],
      ["pool", worker.pool],
      ["labels", labelText(worker.labels)],
      ["version", `${worker.version}, node ${worker.node}`],
    ],
    style,
  );
}

function attemptTable(attempts: readonly ListedAttemptView[], cli: Cli): string {
  const style = cli.out;
  const now = cli.io.now();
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
function stepsOf({ id, state: word }: WorkerDetailView): readonly Step[] {
  if (word === "lost" || word === "gone") return [["remove", `skein worker remove ${id}`]];
  if (word === "cordoned" || word === "draining" || word === "drained") {
    return [["uncordon", `skein worker uncordon ${id}`]];
  }
  return [
    ["cordon", `skein worker cordon ${id}`],
    ["drain", `skein worker drain ${id}`],
  ];
}
