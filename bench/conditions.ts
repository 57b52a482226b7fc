/** Finds what a part needs, so that a missing peer fails the run before its first measurement. */
import { spawnSync } from "node:child_process";
import { statfsSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { previousRelease } from "../test/released/releases.ts";
import { findPostgres } from "../test/tools/postgres.ts";
import { describeMachine, skeinVersion } from "./lib/machine.ts";
import { findPrevious } from "./lib/release.ts";
import { ensurePeersInstalled, peerVersion } from "./peers/install.ts";
import type { Conditions } from "./results.ts";

const tmpfsType = 0x01_02_19_94;

/** Each returns a name with its version, or throws. */
const finders = {
  BullMQ: () => findPackage("BullMQ", "bullmq"),
  "pg-boss": () => findPackage("pg-boss", "pg-boss"),
  "graphile-worker": () => findPackage("graphile-worker", "graphile-worker"),
  DBOS: () => findPackage("DBOS", "@dbos-inc/dbos-sdk"),
  PostgreSQL: () => findProgram("PostgreSQL", join(findPostgres() ?? "", "postgres")),
  Redis: () => findProgram("Redis", "redis-server"),
  "GNU parallel": () => findProgram("GNU parallel", "parallel"),
  nginx: () => findProgram("nginx", "nginx", ["-v"]),
  // It exits with 1 after printing its version.
  wrk: () => findProgram("wrk", "sh", ["-c", "wrk -v | grep Copyright"]),
  Dask: () =>
    findProgram("Dask", "python3", ["-c", "import distributed as d; print(d.__version__)"]),
  "previous release": () => findPrevious() && `Skein ${previousRelease}`,
};
export type Dependency = keyof typeof finders;

export function conditionsOf(needs: readonly Dependency[]): Conditions {
  if (statfsSync(tmpdir()).type === tmpfsType)
    throw new Error(`Commits must reach a disk, but ${tmpdir()} is in memory. Set TMPDIR.`);
  const machine = describeMachine();
  return { version: skeinVersion(), machine, peers: needs.map((name) => finders[name]()) };
}

function findPackage(name: string, npmName: string): string {
  ensurePeersInstalled();
  return `${name} ${peerVersion(npmName)}`;
}

function findProgram(name: string, program: string, args?: readonly string[]): string {
  return `${name} ${versionOf(name, program, args)}`;
}

function versionOf(name: string, program: string, args: readonly string[] = ["--version"]): string {
  const { status, stdout, stderr } = spawnSync(program, args, { encoding: "utf8" });
  const version = status === 0 && /\d[\d.]+/.exec(stdout + stderr)?.[0];
  if (version) return version;
  throw new Error(`${name} is not installed, or not on the PATH. bench/README.md has the setup.`);
}
