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
  const programs = [findPeer("GNU parallel"), findPeer("Dask")];
  if (programs.includes(undefined)) throw new Error("Install the missing peers as shown above.");
  const peers = [
    onPostgres.peers,
    `graphile-worker ${peerVersion("graphile-worker")}`,
    `Redis ${serverVersion("redis-server", "redis-server")}`,
    ...programs,
  ].join(", ");
  return { ...onPostgres, peers };
}

/** A production day needs only PostgreSQL and packages from npm. */
export function productionConditions(): Conditions {
  if (describeStorage() !== "") throw new Error(`Commits must reach a disk${describeStorage()}.`);
  requireLastRelease();
  ensurePeersInstalled(console.error);
  const peers = [
    `BullMQ ${peerVersion("bullmq")}`,
    `pg-boss ${peerVersion("pg-boss")}`,
    `DBOS ${peerVersion("@dbos-inc/dbos-sdk")}`,
    `PostgreSQL ${serverVersion("postgres", "postgresql")}`,
  ].join(", ");
  return { version: skeinVersion(), machine: describeMachine(), lastRelease, peers };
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
