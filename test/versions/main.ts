/**
 * npm run versions [-- STEP …]: Skein on the versions of Node that people have. On each of them the simulator must come to
 * the same digests. `npm test` runs the rest on the version that it is started with; the other ones get here the tests of
 * what touches Node itself, and a small film on a cluster. In one more cluster the versions are mixed.
 */
import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { findNode, nodeMajors } from "../tools/find-node.ts";

const stepMs = 15 * 60_000;
/** What stands between Skein and Node. */
const layers = [
  "lib",
  "journal",
  "payloads",
  "client",
  "sdk",
  "testing",
  "worker/slots",
  "worker/logs",
];

interface Step {
  readonly name: string;
  readonly args: readonly string[];
  /** "others": all but the version that runs this. "once": on that one only, for it starts the others by itself. */
  readonly on: "all" | "others" | "once";
  /** What this step says must be the same for all versions. */
  readonly same?: (output: string) => string;
  /** Warnings of Node itself are failures where only our own code runs. */
  readonly quiet?: boolean;
}

const vitest = ["node_modules/vitest/vitest.mjs", "run"];
const tsx = ["--import", "tsx"];
const out = mkdtempSync(join(tmpdir(), "skein-versions-"));

const steps: readonly Step[] = [
  {
    name: "simulator",
    args: [...tsx, "test/simulator/main.ts", "--seeds", "1..12", "--list"],
    on: "all",
    same: (output) => output.match(/^seed .*$/gm)?.join("\n") ?? "",
    quiet: true,
  },
  {
    name: "unit",
    args: [...vitest, "--project", "unit", ...layers.map((layer) => `src/${layer}/`)],
    on: "others",
  },
  {
    name: "film",
    args: [...tsx, "examples/film/film.ts", "--frames", "3", "--output", join(out, "film.gif")],
    on: "others",
    quiet: true,
  },
  { name: "mixed", args: [...vitest, "--project", "long-versions"], on: "once" },
];

/** What steps said that must be the same everywhere, by their names. */
const said = new Map<string, string>();

/** Runs a step on a Node, and tells how it went; returns whether it went well. */
function runStep({ name, args, same, quiet = false }: Step, node: string): boolean {
  const version = spawnSync(node, ["--version"], { encoding: "utf8" }).stdout.trim();
  const began = performance.now();
  const run = spawnSync(node, args, { encoding: "utf8", timeout: stepMs, maxBuffer: 2 ** 28 });
  const output = `${run.stdout}\n${run.stderr}`;
  const now = same?.(output) ?? "";
  const first = said.get(name) ?? now;
  said.set(name, first);
  const warning = quiet ? /^\(node:\d+\) .*$/m.exec(output)?.[0] : undefined;
  const differs = now === first ? undefined : "differs from the version before";
  const wrong = run.status === 0 ? (differs ?? warning) : `ended with ${run.status ?? run.signal}`;
  const seconds = Math.round((performance.now() - began) / 1_000);
  console.log(`${version}  ${name}: ${wrong ?? "ok"}, ${seconds} s`);
  if (wrong !== undefined) console.log(output.slice(-8_000));
  return wrong === undefined;
}

/** The other versions that can be had here, by their major versions. */
function findNodes(): Map<number, string> {
  const nodes = new Map<number, string>();
  for (const major of nodeMajors) {
    try {
      nodes.set(major, findNode(major));
    } catch (error) {
      console.log((error as Error).message);
    }
  }
  return nodes;
}

function main(): number {
  const chosen = process.argv.slice(2);
  const unknown = chosen.filter((name) => !steps.some((step) => step.name === name));
  if (unknown.length > 0) {
    console.log(`no step ${unknown.join(", ")}: ${steps.map(({ name }) => name).join(", ")}`);
    return 2;
  }
  const nodes = findNodes();
  const missing = nodeMajors.filter((major) => !nodes.has(major));
  let failed = missing.length > 0 && process.env["CI"] === "true" ? 1 : 0;
  for (const step of steps.filter(({ name }) => chosen.length === 0 || chosen.includes(name))) {
    if (step.on === "once") {
      // It wants all of them.
      if (missing.length === 0 && !runStep(step, process.execPath)) failed++;
      continue;
    }
    for (const node of nodes.values()) {
      if (step.on === "others" && node === process.execPath) continue;
      if (!runStep(step, node)) failed++;
    }
  }
  if (missing.length > 0) console.log(`NOT TESTED: Node ${missing.join(" and ")}, see above`);
  return failed === 0 ? 0 : 1;
}

try {
  process.exitCode = main();
} finally {
  rmSync(out, { recursive: true, force: true });
}
