/**
 * `npm run versions [-- STEP …]` tests Skein on each supported version of Node. The simulator must produce
 * the same digests on all of them. `npm test` covers the current version, so only the others run the
 * Node-dependent tests and the film example here. The last step runs a cluster with mixed versions.
 *
 * Between releases, the step `unit` runs only on the newest version, unless it is named.
 */
import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { findNode, nodeMajors } from "../tools/find-node.ts";
import { forbidsSkips, isRelease } from "../tools/run-mode.ts";

const stepMs = 15 * 60_000;
/** The layers that depend most directly on Node. */
const layers = [
  "lib",
  "journal",
  "payloads",
  "files",
  "client",
  "sdk",
  "testing",
  "worker/slots",
  "worker/logs",
];
const layerFolders = layers.map((layer) => `src/${layer}/`);

interface Step {
  readonly name: string;
  readonly args: readonly string[];
  /** "others" skips the current version. "once" uses only the current version, for a step that starts the others itself. */
  readonly on: "all" | "others" | "newest" | "once";
  /** Between releases, the step runs only when it is named, because CI's cluster tests cover the newest version. */
  readonly isForRelease?: boolean;
  /** Extracts the output that must be identical on all versions. */
  readonly same?: (output: string) => string;
  /** Treats Node's warnings as failures. Set it for steps that run only Skein's own code. */
  readonly quiet?: boolean;
}

const vitest = ["node_modules/vitest/vitest.mjs", "run"];
const tsx = ["--import", "tsx"];
const chosen = process.argv.slice(2);
const isUnitEverywhere = isRelease || chosen.includes("unit");
/** The newest version reads TypeScript by itself, which takes less CPU time. */
const withoutVite = "--experimental.viteModuleRunner=false";
const out = mkdtempSync(join(tmpdir(), "skein-versions-"));

const steps: readonly Step[] = [
  {
    name: "simulator",
    args: [...tsx, "test/simulator/main.ts", "--seeds", isRelease ? "1..12" : "1..4", "--list"],
    on: "all",
    same: (output) => output.match(/^seed .*$/gm)?.join("\n") ?? "",
    quiet: true,
  },
  {
    name: "unit",
    args: [
      ...vitest,
      "--project=unit",
      ...(isUnitEverywhere ? [] : [withoutVite]),
      ...layerFolders,
    ],
    on: isUnitEverywhere ? "others" : "newest",
  },
  {
    name: "processes",
    args: [...vitest, "--project=processes", ...layerFolders],
    on: "others",
    isForRelease: true,
  },
  {
    name: "film",
    args: [...tsx, "examples/film/film.ts", "--frames", "3", "--output", join(out, "film.gif")],
    on: "others",
    isForRelease: true,
    quiet: true,
  },
  { name: "mixed", args: [...vitest, "--project", "versions"], on: "once" },
];

/** The first result of `same` for each step, by step name. */
const said = new Map<string, string>();

/** Runs a step with one Node binary, prints the result, and returns whether it passed. */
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

/** Returns the available Node binaries by major version. */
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
  const unknown = chosen.filter((name) => !steps.some((step) => step.name === name));
  if (unknown.length > 0) {
    console.log(`no step ${unknown.join(", ")}: ${steps.map(({ name }) => name).join(", ")}`);
    return 2;
  }
  const nodes = findNodes();
  const missing = nodeMajors.filter((major) => !nodes.has(major));
  let failed = missing.length > 0 && forbidsSkips ? 1 : 0;
  const isChosen = ({ name, isForRelease = false }: Step) =>
    chosen.length > 0 ? chosen.includes(name) : isRelease || !isForRelease;
  for (const step of steps.filter(isChosen)) {
    if (step.on === "once") {
      // This step needs every version.
      if (missing.length === 0 && !runStep(step, process.execPath)) failed++;
      continue;
    }
    for (const [major, node] of nodes) {
      if (step.on === "others" && node === process.execPath) continue;
      if (step.on === "newest" && major !== Math.max(...nodeMajors)) continue;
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
