/** The kills of the soaks, for a cluster of three masters and three workers. */
import { SkeinError } from "skein";
import type { Client } from "skein/client";
import type { Random } from "../../simulator/random.ts";
import { descendantsOf, describeProcess, until, type ProcessCluster } from "../process-cluster.ts";
import { hasEnded, tryKill } from "../tools.ts";

export const workers = ["w1", "w2", "w3"];

export interface Target {
  readonly cluster: ProcessCluster;
  readonly client: Client;
  readonly random: Random;
  /** Gets the pid of each worker or slot that is killed. */
  readonly killed?: Set<number>;
}

// The master m1 and the worker w1 are never killed, because a restart would hide a leak. m1 still leads at times.
export const faults: Readonly<Record<string, (target: Target) => Promise<void>>> = {
  async "leader killed"({ cluster, client, random }) {
    let leader = await cluster.leader();
    await until(async () => {
      if (leader.id !== "m1") return true;
      await client.stepDown({ to: random.pick(["m2", "m3"]) }).catch((error: unknown) => {
        // A master that was killed lately may not stand by yet.
        if (!(error instanceof SkeinError && error.code === "conflict")) throw error;
      });
      leader = await cluster.leader();
      return false;
    });
    await leader.restart();
  },
  async "worker killed"({ cluster, random, killed }) {
    const id = random.pick(workers.slice(1));
    killed?.add(cluster.worker(id).pid ?? 0);
    await cluster.killWorker(id);
    cluster.startWorker(id);
    await cluster.workersActive(workers.length);
  },
  async "shared slot killed"({ cluster, random, killed }) {
    const sharedOn = (ids: readonly string[]) =>
      ids
        .flatMap((id) => descendantsOf(cluster.worker(id).pid ?? 0))
        .filter((pid) => describeProcess(pid).trimEnd().endsWith(" shared"));
    await until(() => {
      // Placement may keep all shared jobs on w1. Otherwise its slots are spared too.
      const slots = [workers.slice(1), workers].map(sharedOn).find(({ length }) => length > 0);
      if (!slots) return false;
      const pid = random.pick(slots);
      killed?.add(pid);
      tryKill(pid);
      return true;
    });
  },
};

/** Returns a function that picks the next fault. Every fault has its turn before any is repeated. */
export function faultsInTurns(random: Random, names = Object.keys(faults)): () => string {
  let left: string[] = [];
  return () => {
    const name = random.pick(left.length > 0 ? left : (left = names));
    left = left.filter((other) => other !== name);
    return name;
  };
}

/** The others would carry on without a process that has crashed, and its memory would look flat. */
export function checkAllLive(cluster: ProcessCluster): void {
  const ended = [
    ...cluster.masters.filter(({ lives }) => !lives).map(({ id }) => id),
    ...workers.filter((id) => hasEnded(cluster.worker(id))),
  ];
  if (ended.length > 0) throw new Error(`${ended.join(" and ")} ended without being killed`);
}
