/**
 * Runs rounds side by side. Each has a process of its own, because its gates and blocking calls would delay
 * the other clusters. Each also has a temporary folder of its own, by which everything that it left is found.
 */
import { fork, spawnSync } from "node:child_process";
import { once } from "node:events";
import { chmodSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { whimsLibrary } from "../chaos/whims.ts";
import { mayMount } from "../faults/tools.ts";
import { processesIn, tryKill, until } from "../processes/tools.ts";
import { findEtcd } from "../tools/find-etcd.ts";
import { hasPostgres } from "../tools/postgres.ts";
import { mayPlugIn } from "../tools/loop-disk.ts";
import type { Fault } from "./fault.ts";
import type { Played, RoundOptions } from "./round.ts";

export type Outcome =
  | ({ readonly kind: "played" } & Played)
  | { readonly kind: "void" | "skipped"; readonly why: string };

export type Round = Pick<Fault, "name" | "family" | "text"> & Outcome;

export interface Plan {
  readonly parallel: number;
  readonly options: RoundOptions;
  /** Ends the running rounds, and starts no more. */
  readonly signal: AbortSignal;
  readonly ended: (round: Round) => void;
}

/** What a round may take beside the wait for a slow alert. */
const roundMs = 300_000;

export async function runAll(faults: readonly Fault[], plan: Plan): Promise<Round[]> {
  const rounds: Round[] = [];
  const running = new Set<Promise<unknown>>();
  // The longest begin first, so that they do not run alone at the end.
  for (const fault of faults.toSorted((a, b) => (b.dueMs ?? 0) - (a.dueMs ?? 0))) {
    while (running.size >= plan.parallel) await Promise.race(running);
    if (plan.signal.aborted) break;
    // Starting a cluster takes the most processor time, so only one starts at a time.
    await new Promise<void>((started) => {
      const done: Promise<unknown> = runOne(fault, plan, started).then((outcome) => {
        const round = { name: fault.name, family: fault.family, text: fault.text, ...outcome };
        rounds.push(round);
        plan.ended(round);
        running.delete(done);
        started();
      });
      running.add(done);
    });
  }
  await Promise.all(running);
  return faults.flatMap(({ name }) => rounds.filter((round) => round.name === name));
}

async function runOne(fault: Fault, plan: Plan, started: () => void): Promise<Outcome> {
  const lacks = lacking(fault);
  if (lacks !== undefined) return { kind: "skipped", why: `it needs ${lacks}` };
  const folder = mkdtempSync(join(tmpdir(), "skein-incident-"));
  // Under root, PostgreSQL runs as another user, who must reach its folder in this one.
  chmodSync(folder, 0o711);
  const args = [fault.name, JSON.stringify(plan.options), folder];
  const child = fork(new URL("./round-main.ts", import.meta.url), args, {
    env: { ...withoutSettings(process.env), TMPDIR: folder },
    timeout: roundMs + (fault.dueMs ?? 0),
    killSignal: "SIGKILL",
  });
  const kill = () => child.kill("SIGKILL");
  plan.signal.addEventListener("abort", kill);
  let outcome: Outcome = { kind: "void", why: "it crashed, took too long, or was interrupted" };
  child.on("message", (message: Outcome | "started") => {
    if (message === "started") started();
    else outcome = message;
  });
  await once(child, "close");
  plan.signal.removeEventListener("abort", kill);
  await clear(folder);
  return outcome;
}

function lacking({ setup = {} }: Fault): string | undefined {
  if (setup.disk && !mayPlugIn) return "root and loop devices";
  if (setup.mounts && !mayMount) return "root";
  if (setup.whims && whimsLibrary() === undefined) return "a C compiler";
  if (setup.postgres && !hasPostgres()) return "PostgreSQL";
  return setup.etcd && findEtcd() === undefined ? "etcd" : undefined;
}

/** A variable of the caller could change a limit, or point a process at another cluster. */
function withoutSettings(env: NodeJS.ProcessEnv): NodeJS.ProcessEnv {
  return Object.fromEntries(Object.entries(env).filter(([name]) => !/^SKEIN_(?!TEST)/.test(name)));
}

/** Ends the processes of a round, and removes its mounts and files. */
export async function clear(folder: string): Promise<void> {
  await until(() => {
    const left = processesIn(folder);
    for (const pid of left) tryKill(pid);
    return left.length === 0;
  });
  for (const line of readFileSync("/proc/mounts", "utf8").split("\n")) {
    const [, path = ""] = line.split(" ");
    if (path.startsWith(`${folder}/`)) spawnSync("umount", ["--lazy", path]);
  }
  rmSync(folder, { recursive: true, force: true, maxRetries: 5 });
}
