// Finishes the work that each release left in its dump of PostgreSQL.

import { expect } from "vitest";
import type { ProcessCluster } from "../processes/process-cluster.ts";
import type { Postgres } from "../tools/postgres.ts";
import { releasesSince, type Release } from "./releases.ts";
import { expectShopToContinue, startShopWorker } from "./shop.ts";
import { expectAppToContinue, projectWith, runReader } from "./stored-apps.ts";

/** The variables that every process of the dump's cluster needs. */
export function dumpEnv(release: Release): Record<string, string> {
  return releasesSince("0.10.0").includes(release) ? { SKEIN_CLUSTER: "released" } : {};
}

/** The cluster runs on the restored schema `skein`. */
export async function expectDumpToContinue(
  release: Release,
  cluster: ProcessCluster,
  postgres: Postgres,
): Promise<void> {
  if (release === "0.7.0") {
    await startShopWorker(cluster);
    return expectShopToContinue(cluster);
  }
  const app = { release, file: "app.cjs" } as const;
  if (release === "0.8.0") {
    // This application cannot use the database's URL, and the dump has only the hash of its token.
    await using skein = await cluster.connect();
    await skein.client.revokeTokens("travel");
    const { token } = await skein.client.createToken({
      name: "travel",
      role: "app",
      queues: ["*"],
    });
    await expectAppToContinue(app, cluster, { token });
  } else {
    await using project = await projectWith(app);
    const DATABASE_URL = postgres.journalUrl({ schema: "skein" });
    await runReader(project, app, { ...dumpEnv(release), DATABASE_URL }, cluster);
  }
  expect(cluster.errors).toEqual([]);
}
