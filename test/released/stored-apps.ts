// The applications that wrote the data of a release with `skein/worker`. With the argument `read`, each finishes the
// work that it left, and fails if anything is missing.

import { execFile } from "node:child_process";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { expect } from "vitest";
import type { ProcessCluster } from "../processes/process-cluster.ts";
import { projectOf, type Project } from "../tools/document-programs.ts";
import { fileOf, type Release } from "./releases.ts";

export interface StoredApp {
  readonly release: Release;
  readonly file: "app.cjs" | "backlog.mjs";
}

/** `skein` is the folder of the package that the application imports, by default today's. */
export async function expectAppToContinue(
  app: StoredApp,
  cluster: ProcessCluster,
  { token = storedToken(cluster), skein }: { token?: string; skein?: string } = {},
): Promise<void> {
  await using project = await projectWith(app, skein);
  await runReader(project, app, { SKEIN_URL: cluster.url, SKEIN_TOKEN: token }, cluster);
  expect(cluster.errors).toEqual([]);
}

export function projectWith({ release, file }: StoredApp, skein?: string): Promise<Project> {
  return projectOf(new Map([[file, readFileSync(fileOf(release, file), "utf8")]]), skein);
}

/** It uses plain Node, because tsx would hide a module of the wrong format. */
export async function runReader(
  { folder }: Project,
  { file }: StoredApp,
  env: NodeJS.ProcessEnv,
  cluster?: ProcessCluster,
): Promise<void> {
  const options = { cwd: folder, env: { ...process.env, ...env }, timeout: 120_000 };
  const output = await promisify(execFile)(process.execPath, [file, "read"], options);
  const stderr = cluster && (await hasAbsentMaster(cluster)) ? onlyUnreachable : "";
  expect(output).toEqual({ stdout: "", stderr });
}

/** A worker reports a master that it cannot reach, and counts its further tries. */
const onlyUnreachable = expect.stringMatching(
  /^(\[skein\] Master unreachable .*\n(\[skein\] Omitted .* of the kind "warning" .*\n)?)*$/,
);

async function hasAbsentMaster(cluster: ProcessCluster): Promise<boolean> {
  await using skein = await cluster.connect();
  return (await skein.client.masters()).items.length > cluster.masters.length;
}

/** The token that the release's local master gave to its only application. */
function storedToken({ dir }: ProcessCluster): string {
  const [file = ""] = readdirSync(join(dir, "launcher")).filter((name) => name.endsWith(".token"));
  return readFileSync(join(dir, "launcher", file), "utf8").trim();
}
