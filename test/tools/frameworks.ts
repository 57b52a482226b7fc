/** Installs the apps in test/frameworks. They are packages of their own, so that `npm ci` here stays small. */
import { spawnSync } from "node:child_process";
import { cp, mkdir, readFile, symlink } from "node:fs/promises";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { programsIn, sectionOf } from "./document-programs.ts";
import type { Terminal } from "./terminal.ts";
import { skipBecause } from "./skips.ts";

const root = join(import.meta.dirname, "..", "..");

/** Gives npm back the certificates that vitest.config.ts takes from all other processes. */
export const registryEnv = {
  NODE_EXTRA_CA_CERTS:
    process.env["TEST_REGISTRY_CERTS"] ?? process.env["NODE_EXTRA_CA_CERTS"] ?? "",
};

/** Runs the Bun of an installed app, whose install script would have linked it. */
export const bun = `node_modules/@oven/bun-${process.platform}-${process.arch === "arm64" ? "aarch64" : process.arch}/bin/bun`;

/** Copies an app into the terminal's project and installs it there. Without a registry it returns false. */
export function installApp(
  terminal: Terminal,
  app:
    | "servers"
    | "next"
    | "dev-servers"
    | "installers"
    | "producers"
    | "apps"
    | "chat"
    | "orms"
    | "nodemon"
    | "jest"
    | "vendure"
    | "fedify"
    | "patched",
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
  await symlink(root, join(folder, "node_modules", "skein"));
}

/**
 * Installs a copy of the packed files. test/package.test.ts checks that `npm pack` takes those that the build lists.
 * The dependencies are links to this checkout's.
 */
export async function installSkein(folder: string): Promise<void> {
  const installed = join(folder, "node_modules", "skein");
  const listing = "dist/package-contents.json";
  const { files, manifest } = JSON.parse(await readFile(join(root, listing), "utf8"));
  const paths = [...Object.keys(files), listing, "package.json"];
  await Promise.all(paths.map((path) => cp(join(root, path), join(installed, path))));
  for (const name of Object.keys(manifest.dependencies)) {
    const [from, to] = [join(root, "node_modules", name), join(installed, "node_modules", name)];
    await mkdir(dirname(to), { recursive: true });
    // Next.js bundles this one, and follows no link that leaves its project.
    await (name === "@opentelemetry/api" ? cp(from, to, { recursive: true }) : symlink(from, to));
  }
}

/** Returns the files of a recipe in docs/testing-and-frameworks.md. */
export async function recipeOf(title: string): Promise<ReadonlyMap<string, string>> {
  return programsIn(
    sectionOf(await readFile(join(root, "docs/testing-and-frameworks.md"), "utf8"), title),
  );
}

export function hasUvicorn(): boolean {
  const found = spawnSync("uvicorn", ["--version"], { stdio: "ignore" }).status === 0;
  return found || skipBecause("there is no uvicorn on PATH");
}
