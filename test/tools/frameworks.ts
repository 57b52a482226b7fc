/** Installs the apps in test/frameworks. They are packages of their own, so that `npm ci` here stays small. */
import { spawnSync } from "node:child_process";
import { cp, mkdir, symlink } from "node:fs/promises";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import type { Terminal } from "./terminal.ts";
import { skipBecause } from "./run-mode.ts";

/** Gives npm back the certificates that vitest.config.ts takes from all other processes. */
export const registryEnv = {
  NODE_EXTRA_CA_CERTS:
    process.env["TEST_REGISTRY_CERTS"] ?? process.env["NODE_EXTRA_CA_CERTS"] ?? "",
};

/** Copies an app into the terminal's project and installs it there. Without a registry it returns false. */
export function installApp(
  terminal: Terminal,
  app: "servers" | "next" | "producers" | "apps" | "orms",
): Promise<boolean> {
  return installFrom(terminal, fileURLToPath(new URL(`../frameworks/${app}`, import.meta.url)));
}

export async function installFrom(terminal: Terminal, app: string): Promise<boolean> {
  const filter = (path: string) => path !== join(app, "node_modules");
  await cp(app, terminal.project, { recursive: true, filter });
  const flags = "--prefer-offline --ignore-scripts --no-audit --no-fund --fetch-retries 1";
  const { code, stderr } = await terminal.type(`npm ci ${flags}`, registryEnv);
  return code === 0 || skipBecause(`the app ${app} cannot be installed: ${stderr}`);
}

/** Lets the programs in a folder import this build of Skein. */
export async function linkSkein(folder: string): Promise<void> {
  await mkdir(join(folder, "node_modules"), { recursive: true });
  await symlink(join(import.meta.dirname, "..", ".."), join(folder, "node_modules", "skein"));
}

export function hasUvicorn(): boolean {
  const found = spawnSync("uvicorn", ["--version"], { stdio: "ignore" }).status === 0;
  return found || skipBecause("there is no uvicorn on PATH");
}
