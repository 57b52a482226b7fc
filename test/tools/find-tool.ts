// Finds a program on PATH, or in this repository's cache folder, where `.ci/run install` unpacks it.

import { spawnSync } from "node:child_process";
import { accessSync, constants } from "node:fs";
import { delimiter, join } from "node:path";
import { fileURLToPath } from "node:url";
import { skipBecause } from "./skips.ts";

export interface Tool {
  /** The program's name. The program must support --version. */
  readonly name: string;
  /** The Debian package that provides the program. */
  readonly debian: string;
}

/** Returns the hint to print when tests are skipped because the program is missing. */
export function howToGet({ name, debian }: Tool): string {
  return `put \`${name}\` on PATH; Debian has it in the package ${debian}`;
}

/** Returns a working program's path, or undefined if its tests are to be skipped. */
export function findTool(tool: Tool): string | undefined {
  const cache = fileURLToPath(new URL(`../../.cache/${tool.name}`, import.meta.url));
  const folders = [...(process.env["PATH"] ?? "").split(delimiter), cache];
  const found = folders.map((folder) => join(folder, tool.name)).find(runs);
  if (found === undefined) skipBecause(howToGet(tool));
  return found;
}

function runs(file: string): boolean {
  try {
    accessSync(file, constants.X_OK);
  } catch {
    return false;
  }
  return spawnSync(file, ["--version"], { stdio: "ignore" }).status === 0;
}
