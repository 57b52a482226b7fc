// Reads what a build has left in its folder, and turns ready layers into variables.

import { execFile } from "node:child_process";
import { existsSync } from "node:fs";
import { lstat, readdir, readFile } from "node:fs/promises";
import { delimiter, join } from "node:path";
import { promisify } from "node:util";
import { mapLimited } from "../../lib/map-limited.ts";
import { isLinux } from "../../lib/platform.ts";
import type { Labels } from "../../protocol/model.ts";
import { sizeText } from "../../text/format.ts";
import { defaultPath, gpuNames } from "../slots/common/kept-environment.ts";
import type { PreparedEnvironment } from "../slots/common/prepared-environment.ts";
import { cookieName } from "../slots/common/process-tree.ts";
import type { StoredLayer } from "./layer-store.ts";

const variablesBytesMax = 64 * 1_024;

export const withoutUserSite = { PYTHONNOUSERSITE: "1" } as const;

export function activate(layers: readonly StoredLayer[]): PreparedEnvironment {
  const folders = layers.map(({ folder }) => folder);
  const variables = { PATH: process.env["PATH"] || defaultPath };
  for (const layer of layers) {
    const bin = join(layer.folder, "bin");
    const own = (layer.variables["PATH"] ?? "$PATH").split(delimiter);
    const path = own.map((entry) => (entry === "$PATH" ? variables.PATH : entry));
    if (!path.includes(bin)) path.unshift(bin);
    Object.assign(variables, isolation(layer), layer.variables, { PATH: path.join(delimiter) });
  }
  return { folders, variables: { ...variables, SKEIN_LAYERS: folders.join(delimiter) } };
}

/** conda's Python and R would prefer the packages in the worker's home directory to those of their environment. */
function isolation({ folder, variables }: StoredLayer): Labels {
  const has = (program: string) =>
    "CONDA_PREFIX" in variables && existsSync(join(folder, "bin", program));
  return {
    ...(has("python") && withoutUserSite),
    ...(has("R") && { R_LIBS_USER: join(folder, "lib/R/library") }),
  };
}

/** Call this when the build's processes are dead. `secretNames` are those of --prepare-env. */
export async function readVariables(folder: string, secretNames: string[]): Promise<Labels> {
  const file = join(folder, "variables.json");
  const found = await lstat(file).catch(() => undefined);
  if (!found) return {};
  // A link could lead the worker to a file that the sandbox hides.
  if (!found.isFile() || found.size > variablesBytesMax) {
    throw new Error(
      `variables.json must be a regular file of at most ${sizeText(variablesBytesMax)}`,
    );
  }
  const variables = parseVariables(await readFile(file, "utf8"));
  if (!variables) throw new Error('variables.json must map names to strings, as in {"A": "1"}');
  const reserved = [...secretNames, ...gpuNames, cookieName];
  const taken = reserved.find((name) => Object.hasOwn(variables, name));
  if (taken === undefined) return variables;
  throw new Error(`variables.json must not set ${taken}, which is reserved by the worker`);
}

function parseVariables(text: string): Labels | undefined {
  try {
    // The next lines check the type.
    const parsed = JSON.parse(text) as Labels;
    const isValid = Object.entries(parsed).every(
      ([name, value]) =>
        typeof value === "string" && /^[^=]+$/.test(name) && !(name + value).includes("\0"),
    );
    return isValid && text.trimStart().startsWith("{") ? parsed : undefined;
  } catch {
    return undefined; // The parser's message quotes the text, which may hold a secret.
  }
}

/** The room that a folder takes on the disk. Links are not followed. */
export async function diskBytes(folder: string): Promise<number> {
  const folders = [folder];
  let bytes = 0;
  for (const parent of folders) {
    await mapLimited(await readdir(parent), async (name) => {
      const found = await lstat(join(parent, name));
      if (found.isDirectory()) folders.push(join(parent, name));
      bytes += found.blocks * 512;
    });
  }
  return bytes;
}

/** One call for the whole file system is much faster than one for each of an installer's files. */
export async function syncFiles(folder: string, signal: AbortSignal): Promise<void> {
  const env = { PATH: [defaultPath, process.env["PATH"] ?? []].flat().join(delimiter) };
  const args = isLinux ? ["-f", folder] : [];
  await promisify(execFile)("sync", args, { env, signal });
}
