// Runs main.ts with its arguments on the newest Node, where a seed takes a third less CPU time. A seed does the same
// on every version, which `npm run versions` checks.

import { spawnSync } from "node:child_process";
import { fileURLToPath } from "node:url";
import { findNode, nodeMajors } from "../tools/find-node.ts";

function newestNode(): string {
  try {
    return findNode(Math.max(...nodeMajors));
  } catch (error) {
    console.log(`${(error as Error).message}\nThe seeds run on ${process.version} instead.`);
    return process.execPath;
  }
}

const main = fileURLToPath(new URL("./main.ts", import.meta.url));
const node = newestNode();
// The newest Node reads TypeScript itself. The code that tsx makes is slower, because it names each closure.
const loader = node === process.execPath ? ["--import", "tsx"] : [];
const args = ["--max-semi-space-size=64", ...loader, main, ...process.argv.slice(2)];
process.exitCode = spawnSync(node, args, { stdio: "inherit" }).status ?? 1;
