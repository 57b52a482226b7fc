// Runs main.ts with its arguments on the newest Node, where a seed takes a third less CPU time. With `--project=NAME`,
// it runs those tests instead, and without arguments the simulator's long tests. A seed does the same on every
// version, which `npm run versions` checks.

import { spawnSync } from "node:child_process";
import { fileURLToPath } from "node:url";
import { findNewestNode } from "../tools/find-node.ts";

function newestNode(): string {
  try {
    return findNewestNode();
  } catch (error) {
    console.log(`${(error as Error).message}\nThe seeds run on ${process.version} instead.`);
    return process.execPath;
  }
}

const pathOf = (file: string) => fileURLToPath(new URL(file, import.meta.url));
const node = newestNode();
// The newest Node reads TypeScript itself. The code that tsx or Vite makes is slower.
const isNewest = node !== process.execPath;
const given = process.argv.length > 2 ? process.argv.slice(2) : ["--project=simulator-long"];
const seeds = [
  "--max-semi-space-size=64",
  ...(isNewest ? [] : ["--import", "tsx"]),
  pathOf("./main.ts"),
  ...given,
];
const tests = [
  pathOf("../../node_modules/vitest/vitest.mjs"),
  "run",
  ...given,
  ...(isNewest ? ["--experimental.viteModuleRunner=false"] : []),
];
const args = given[0]?.startsWith("--project") ? tests : seeds;
process.exitCode = spawnSync(node, args, { stdio: "inherit" }).status ?? 1;
