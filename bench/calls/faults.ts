/** Counts the calls that fail while the cluster changes under full load. */
import { setTimeout as sleep } from "node:timers/promises";
import { figure, type Row } from "../rows.ts";
import { isReady, startWorld, type World } from "./world.ts";
import { wrkDuring } from "./wrk.ts";

interface Fault {
  readonly what: string;
  /** It resolves when the cluster has settled. */
  readonly cause: (world: World) => Promise<unknown>;
  /** Makes the cluster ready for the next round, without load. */
  readonly reset?: (world: World) => Promise<unknown>;
}

const faults: readonly Fault[] = [
  { what: "a version is deployed", cause: (world) => world.deploy() },
  // A new version has no history of crashes, which would delay its restarts.
  { what: "a replica is killed", cause: killReplica, reset: (world) => world.deploy() },
  {
    what: "a worker is drained",
    async cause(world) {
      await world.skein.client.drainWorker("w1", { exit: false });
      await world.replicasAre((all) => all.every((one) => one.worker === "w2" && isReady(one)));
    },
    async reset(world) {
      await world.skein.client.drainWorker("w1", { undo: true });
      await world.deploy();
      await world.replicasAre((all) => all.some(({ worker }) => worker === "w1"));
    },
  },
  {
    what: "the leader is killed",
    async cause({ cluster }) {
      await (await cluster.leader()).kill();
      await cluster.leader();
    },
    async reset({ cluster }) {
      const dead = cluster.masters.find(({ lives }) => !lives);
      dead?.spawn();
      await dead?.answers();
    },
  },
];

/** Each fault is repeated until at least `callsMin` calls have been made around it. */
export async function failedCalls(callsMin: number): Promise<Row[]> {
  await using world = await startWorld(3);
  await world.deploy();
  const rows: Row[] = [];
  for (const { what, cause, reset } of faults) {
    const samples: number[] = [];
    let calls = 0;
    while (calls < callsMin) {
      const around = () =>
        sleep(500)
          .then(() => cause(world))
          .then(() => sleep(1_000));
      const loaded = await wrkDuring(world.url, 64, around);
      calls += loaded.calls;
      samples.push(loaded.failed);
      await reset?.(world);
    }
    const value = samples.reduce((sum, failed) => sum + failed);
    const note = `of ${figure(calls)} GETs; rounds: ${samples.length}`;
    rows.push({
      what: `failed calls while ${what}`,
      value,
      unit: "calls",
      goal: { atMost: 0 },
      note,
      samples,
    });
  }
  return rows;
}

/** Returns the milliseconds until the replica's next attempt is ready. */
export async function killReplica(world: World): Promise<number> {
  const [victim] = await world.processes();
  const { replicaList } = await world.skein.client.service("web");
  const attempts = (all: Readonly<typeof replicaList>) =>
    all.reduce((sum, { attempt }) => sum + attempt, 0);
  if (!victim) throw new Error("no replica responds");
  const began = performance.now();
  process.kill(victim.pid, "SIGKILL");
  await world.replicasAre((all) => all.every(isReady) && attempts(all) > attempts(replicaList));
  return performance.now() - began;
}
