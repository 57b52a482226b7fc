/** A cluster of processes with two workers and a gateway, and the service `web` with two replicas. */
import { availableParallelism } from "node:os";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import type { ServeOptions } from "skein";
import type { ReplicaView } from "../../src/protocol/services/service-views.ts";
import { startGatewayProcess } from "../../test/processes/gateway-process.ts";
import { ProcessCluster, until } from "../../test/processes/process-cluster.ts";

export const server = fileURLToPath(new URL("./server.mjs", import.meta.url));
export const cpusOfWorker = Math.ceil(availableParallelism() / 2);

export type World = Awaited<ReturnType<typeof startWorld>>;

interface Who {
  readonly pid: number;
  readonly port: number;
}

export async function startWorld(masters = 1) {
  const cluster = await ProcessCluster.start({ workers: 2, masters, cpus: cpusOfWorker });
  const [skein, gateway] = await Promise.all([
    cluster.connect(),
    startGatewayProcess(cluster, "g1"),
  ]);
  let deploys = 0;
  const world = {
    cluster,
    skein,
    gateway,
    url: `${gateway.url}/`,
    /** Deploys a new version, and waits until only its replicas are left. */
    async deploy(more: ServeOptions = {}): Promise<void> {
      const env = { DEPLOY: String(++deploys) };
      // In the first minute of a leader every stop takes the whole drain time, so that is short here.
      const settings = { name: "web", routes: ["/"], replicas: 2, drain: "1s", env } as const;
      const { version } = await skein.serve([process.execPath, server], { ...settings, ...more });
      await world.replicasAre((all) => all.every((one) => one.version === version && isReady(one)));
    },
    /** It looks only every 20 ms, so that the master's work hardly disturbs what is measured. */
    replicasAre: (holds: (all: readonly ReplicaView[]) => boolean, name = "web") =>
      until(async () => holds((await skein.client.service(name)).replicaList) || sleep(15, false)),
    /** Asks the service until both replicas have answered. */
    async processes(): Promise<readonly Who[]> {
      const found = new Map<number, Who>();
      await until(async () => {
        const who = (await (await fetch(`${gateway.url}/who`)).json()) as Who; // See server.mjs.
        return found.set(who.pid, who).size === 2;
      });
      return [...found.values()];
    },
    async [Symbol.asyncDispose](): Promise<void> {
      await skein.close();
      await gateway[Symbol.asyncDispose]();
      await cluster[Symbol.asyncDispose]();
    },
  };
  return world;
}

export function isReady({ state }: ReplicaView): boolean {
  return state === "ready";
}
