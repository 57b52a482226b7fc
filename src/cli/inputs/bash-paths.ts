// Expands a pattern under `--here` to the same paths that the submitter's shell would produce.

import { spawnSync } from "node:child_process";
import { spelledGlob } from "./glob.ts";
import { asArgument } from "./input-file.ts";

export async function bashPaths(
  pattern: string,
  cwd: string,
  env: NodeJS.ProcessEnv,
  say: (notice: string) => void,
): Promise<string[]> {
  const lists = await spelledGlob(pattern, cwd, say);
  return lists.flatMap((paths) => collated(paths, env, say)).map(asArgument);
}

/** Like bash, `sort` uses the C library's collation. That of `Intl` differs, and ignores which locales are installed. */
function collated(
  paths: string[],
  env: NodeJS.ProcessEnv,
  say: (notice: string) => void,
): string[] {
  const locale = env["LC_ALL"] || env["LC_COLLATE"] || env["LANG"] || "C";
  if (paths.length > 1 && !/^(?:C|POSIX)(?:\.|$)/.test(locale)) {
    const input = `${paths.join("\0")}\0`;
    const sorted = spawnSync("sort", ["-z"], { input, env, encoding: "utf8", maxBuffer: Infinity });
    if (sorted.status === 0) return sorted.stdout.split("\0").slice(0, -1);
    say(
      `--input: the paths are in byte order, because \`sort -z\` could not sort them for ${locale}.`,
    );
  }
  return paths
    .map((path) => Buffer.from(path))
    .toSorted((a, b) => a.compare(b))
    .map(String);
}
