/** How soon a replica is there when one is needed: after a kill, for a sleeping service, and under more load. */
import { execFile } from "node:child_process";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import { figure, medianOf, type Row } from "../rows.ts";
import { median } from "../statistics.ts";
import { killReplica } from "./faults.ts";
import { isReady, startWorld } from "./world.ts";
import { wrkDuring } from "./wrk.ts";

const sleeper = new URL("./sleeper.mjs", import.meta.url);

export async function restart(rounds: number): Promise<Row> {
  await using world = await startWorld();
  const times: number[] = [];
  for (let n = 0; n < rounds; n++) {
    await world.deploy();
    times.push(await killReplica(world));
  }
  return {
    what: "replica killed → the next one is ready",
    unit: "ms",
    goal: { atMost: 1_000 },
    ...medianOf(times),
  };
}

/** By itself, Node loads the module, calls its `fetch` once, and exits. */
export async function wake(rounds: number): Promise<Row> {
  await using world = await startWorld();
  const [own, plain]: [number[], number[]] = [[], []];
  const script = `(await import(${JSON.stringify(sleeper.href)})).fetch()`;
  for (let n = 0; n < rounds; n++) {
    const name = `sleeper-${n}`;
    await world.skein.serve(sleeper, { name, replicas: "0..1" });
    await world.replicasAre((all) => all.length === 0, name);
    own.push(await msOf(async () => (await world.skein.fetch(name, "/")).text()));
    plain.push(
      await msOf(() =>
        promisify(execFile)(process.execPath, ["--input-type=module", "-e", script]),
      ),
    );
  }
  return {
    what: "first call to a service scaled to zero ÷ bare `node`",
    unit: "×",
    goal: { atMost: 3 },
    ...medianOf(own.map((ms, n) => ms / (plain[n] ?? NaN))),
    note: `${figure(median(own))} and ${figure(median(plain))} ms`,
  };
}

/** A replica takes 10 calls, and is meant to have 7. So 6 calls at a time need one replica, and 24 need four. */
export async function scaleUp(rounds: number): Promise<Row> {
  await using world = await startWorld();
  const url = `${world.url}slow`;
  const times: number[] = [];
  for (let n = 0; n < rounds; n++) {
    await world.deploy({ replicas: "1..8", concurrency: 10 });
    await wrkDuring(url, 6, async () => {
      await sleep(3_000);
      await world.replicasAre((all) => all.length === 1);
      const enough = () => world.replicasAre((all) => all.filter(isReady).length >= 4);
      await wrkDuring(url, 18, async () => times.push(await msOf(enough)));
    });
    // The gateway counts by name, so the next round would begin with the last second of this load.
    await sleep(2_500);
    await world.skein.client.removeService("web", { waitMs: 60_000 });
  }
  return {
    what: "load × 4 → enough replicas are ready",
    unit: "ms",
    goal: { atMost: 5_000 },
    ...medianOf(times),
  };
}

async function msOf(work: () => Promise<unknown>): Promise<number> {
  const began = performance.now();
  await work();
  return performance.now() - began;
}
