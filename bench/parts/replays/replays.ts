/** How the CPU time of a workflow grows with its length, if every wait suspends it and if it may linger. */
import { createProducer } from "skein/producer";
import { ProcessCluster } from "../../../test/processes/process-cluster.ts";
import { builtApp, builtProgram } from "../../lib/built-app.ts";
import { startProgram } from "../../lib/program.ts";
import { samplesOf, type Row } from "../../lib/rows.ts";
import { median } from "../../lib/statistics.ts";
import { inTurns } from "../../lib/turns.ts";
import { quiet, spentBy } from "../../lib/usage.ts";
import type { HostProgram } from "./host-program.ts";
import type { Loop } from "./loop.ts";

type Figure = [what: string, unit: string, read: (round: Round) => number];
/** CPU time in ms. */
type Spent = Record<"worker" | "master", number>;
/** A short workflow, and one that is ten times as long. */
type Pair = Record<"short" | "long", Spent>;
/** The first pair on a new worker includes the time in which V8 optimizes the code. */
type Round = Record<"cold" | "warm" | "events", Pair>;

export async function replayGrowth(quick: boolean): Promise<Row[]> {
  const calls = quick ? 10 : 100;
  const rounds = await inTurns(quick ? 1 : 3, {
    Skein: () => measure(calls, { isHosted: true }),
    "Skein `--app`": () => measure(calls, { isHosted: false }),
  });
  const [few, many] = [calls, (10 * calls).toLocaleString("en-US")];
  const figures = (["cold", "warm", "events"] as const).flatMap((pair): Figure[] => [
    [`${pair}: worker, ${few} steps and waits`, "ms", (round) => round[pair].short.worker],
    [`${pair}: worker, ${many}`, "ms", (round) => round[pair].long.worker],
    [`${pair}: worker, ratio`, "", (round) => round[pair].long.worker / round[pair].short.worker],
    [`${pair}: master, ${many}`, "ms", (round) => round[pair].long.master],
  ]);
  return figures.map(([what, unit, read]) => ({ what, unit, samples: samplesOf(rounds, read) }));
}

async function measure(calls: number, { isHosted }: { isHosted: boolean }): Promise<Round> {
  await using open = new AsyncDisposableStack();
  const workerArgs = isHosted ? [] : ["--app", builtApp(new URL("./app.ts", import.meta.url))];
  const cluster = open.use(await ProcessCluster.start({ workers: isHosted ? 0 : 1, workerArgs }));
  const worker = isHosted ? await startHost(open, cluster) : (cluster.worker("w1").pid ?? 0);
  const master = cluster.master.pid ?? 0;
  // In a queue with a rate, no attempt waits for a short sleep in its process.
  const { client } = open.use(await cluster.connect());
  await client.setQueue("default", { rate: "10000/1s" });
  const jobs = createProducer({ url: cluster.url, token: cluster.token });
  let count = 0;
  const run = async (length: number, wait: Loop["wait"] = "sleep"): Promise<Spent> => {
    const id = String(++count);
    await quiet([worker, master]);
    const before = { worker: spentBy([worker]).cpuMs, master: spentBy([master]).cpuMs };
    await jobs.enqueue("loop", { calls: length, wait }, { id });
    const [made, attempts] = (await jobs.job("loop", id).result()) as [number, number]; // See `runLoop`.
    if (made !== length || (wait === "sleep" && attempts < length / 4))
      throw new Error(`${length} steps and waits made ${made} calls in ${attempts} attempts`);
    return {
      // The clock's resolution is 10 ms.
      worker: Math.max(10, spentBy([worker]).cpuMs - before.worker),
      master: spentBy([master]).cpuMs - before.master,
    };
  };
  // This starts the slot and loads the code.
  await run(2);
  const cold = { short: await run(calls), long: await run(10 * calls) };
  const warmPair = async (wait: Loop["wait"]): Promise<Pair> => {
    const shorts = [await run(calls, wait), await run(calls, wait), await run(calls, wait)];
    const middle = (of: keyof Spent) => median(shorts.map((spent) => spent[of]));
    const short = { worker: middle("worker"), master: middle("master") };
    return { short, long: await run(10 * calls, wait) };
  };
  const warm = await warmPair("sleep");
  await client.setQueue("default", { rate: null });
  return { cold, warm, events: await warmPair("event") };
}

async function startHost(open: AsyncDisposableStack, cluster: ProcessCluster): Promise<number> {
  const file = builtProgram(new URL("./host-program.ts", import.meta.url));
  const host = open.use(startProgram<HostProgram>(file));
  await host.call("start", { url: cluster.url, token: await cluster.appToken("bench") });
  return host.pid;
}
