// Drives a cluster whose masters are older than the previous release, and which today's client therefore refuses.

import { join } from "node:path";
import type { Client } from "skein/client";
import { expect } from "vitest";
import type { ProcessCluster } from "../processes/process-cluster.ts";
import type { Installed } from "./releases.ts";

/** Returns the release's own `createClient`. */
export async function clientFactoryOf({ folder }: Installed): Promise<(options: object) => Client> {
  return (await import(join(folder, "dist", "client", "index.js"))).createClient;
}

export async function startOldWorkers(cluster: ProcessCluster, ids: readonly string[]) {
  for (const id of ids) cluster.startWorker(id);
  const headers = { authorization: `Bearer ${cluster.token}` };
  const workers = async () => (await fetch(`${cluster.url}/v1/workers`, { headers })).json();
  const items = ids.map(() => ({ state: "active", connected: true }));
  await expect.poll(workers).toMatchObject({ items });
}
