/** Maps a function that returns its input, from a connected client, with one worker process per core. */
import { spawn } from "node:child_process";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { Closer } from "../../src/lib/closer.ts";
import { ProcessCluster } from "../../test/processes/process-cluster.ts";
import { cores } from "../compute/world.ts";
import { noopRate } from "../noop-rate.ts";
import { keepChild, makeTemporaryDirectory, stopChild } from "../peers/cleanup.ts";
import type { Row } from "../rows.ts";
import { contest, type Contestant, findPeer, type Plan } from "./contest.ts";

export async function mapOfFunctions(plan: Plan): Promise<Row[]> {
  await using open = new Closer();
  const cluster = open.use(await ProcessCluster.start({ workers: cores }));
  const skein = open.use(await cluster.connect());
  const dask = plan.withPeers && findPeer("Dask");
  const peers = dask ? [{ name: "Dask", version: dask, rate: startDask(open) }] : [];
  return await contest("a map of functions", plan, (count) => noopRate(skein, count), peers);
}

function startDask(open: Closer): Contestant["rate"] {
  const script = join(import.meta.dirname, "dask-map.py");
  const args = [script, String(cores), makeTemporaryDirectory("dask")];
  const child = spawn("python3", args, { stdio: ["pipe", "pipe", "inherit"] });
  keepChild(child, "SIGTERM");
  open.defer(() => stopChild(child, "SIGTERM"));
  // The end of stdout reports an early exit.
  child.stdin.on("error", () => {});
  const rates = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
  return async (count) => {
    child.stdin.write(`${count}\n`);
    const rate = Number((await rates.next()).value);
    if (rate > 0) return rate;
    throw new Error("Dask did not finish its map. Its error is above.");
  };
}
