// The applications that wrote the data of 0.8.0 with `skein/worker`. With the argument `read`, each finishes the
// work that it left, and fails if anything is missing.

import { execFile } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { expect } from "vitest";
import type { ProcessCluster } from "../processes/process-cluster.ts";
import { projectOf, type Project } from "../tools/document-programs.ts";
import { fileOf } from "./releases.ts";

type App = "app.cjs" | "backlog.mjs";

/** `skein` is the folder of the package that the application imports, by default today's. */
export async function expectAppToContinue(
  app: App,
  cluster: ProcessCluster,
  token: string,
  skein?: string,
): Promise<void> {
  await using project = await projectWith(app, skein);
  await runReader(project, app, { SKEIN_URL: cluster.url, SKEIN_TOKEN: token });
  expect(cluster.errors).toEqual([]);
}

export function projectWith(app: App, skein?: string): Promise<Project> {
  return projectOf(new Map([[app, readFileSync(fileOf("0.8.0", app), "utf8")]]), skein);
}

/** It uses plain Node, because tsx would hide a module of the wrong format. */
export async function runReader(
  { folder }: Project,
  app: App,
  env: NodeJS.ProcessEnv,
): Promise<void> {
  const options = { cwd: folder, env: { ...process.env, ...env }, timeout: 120_000 };
  const output = await promisify(execFile)(process.execPath, [app, "read"], options);
  expect(output).toEqual({ stdout: "", stderr: "" });
}

/** The token that the local master of 0.8.0 gave to the application. */
export function storedToken({ dir }: ProcessCluster): string {
  return readFileSync(join(dir, "launcher", "travel.token"), "utf8").trim();
}
