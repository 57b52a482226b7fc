/** Finds every system that is compared, so that a missing one fails the run before its first measurement. */
import { execFileSync } from "node:child_process";
import { join } from "node:path";
import { findPeer } from "../batch/contest.ts";
import { describeMachine, lastRelease, skeinVersion } from "../machine.ts";
import { ensurePeersInstalled, peerVersion } from "../peers/install.ts";
import { findBinaries } from "../peers/launch.ts";
import { describeStorage } from "../peers/servers.ts";
import type { Conditions } from "./results.ts";

export function requireConditions(): Conditions {
  const onPostgres = productionConditions();
  const dask = requirePeer("Dask");
  const peers = [
    onPostgres.peers,
    `graphile-worker ${peerVersion("graphile-worker")}`,
    `Redis ${serverVersion("redis-server", "redis-server")}`,
    dask,
  ].join(", ");
  return { ...onPostgres, peers };
}

export function commandConditions(): Conditions {
  return conditionsWith(requirePeer("GNU parallel"));
}

/** A production day needs only PostgreSQL and packages from npm. */
export function productionConditions(): Conditions {
  requireLastRelease();
  ensurePeersInstalled(console.error);
  const peers = [
    `BullMQ ${peerVersion("bullmq")}`,
    `pg-boss ${peerVersion("pg-boss")}`,
    `DBOS ${peerVersion("@dbos-inc/dbos-sdk")}`,
    `PostgreSQL ${serverVersion("postgres", "postgresql")}`,
  ].join(", ");
  return conditionsWith(peers);
}

function conditionsWith(peers: string): Conditions {
  if (describeStorage() !== "") throw new Error(`Commits must reach a disk${describeStorage()}.`);
  return { version: skeinVersion(), machine: describeMachine(), lastRelease, peers };
}

function requirePeer(name: Parameters<typeof findPeer>[0]): string {
  const version = findPeer(name);
  if (version === undefined) throw new Error("Install the missing peer as shown above.");
  return version;
}

function requireLastRelease(): void {
  const file = process.env["BENCH_PACKAGE"];
  const manifest = file && String(execFileSync("tar", ["xOf", file, "package/package.json"]));
  if (manifest && JSON.parse(manifest).version === lastRelease) return;
  throw new Error(
    `Set BENCH_PACKAGE to the path of skein-${lastRelease}.tgz. To create it, run "npm ci && npm pack" in a checkout of that release.`,
  );
}

function serverVersion(program: string, debianPackage: string): string | undefined {
  const folder = findBinaries([program]);
  if (!folder) throw new Error(`${program} is not installed (Debian: ${debianPackage}).`);
  return /\d[\d.]+/.exec(String(execFileSync(join(folder, program), ["--version"])))?.[0];
}
