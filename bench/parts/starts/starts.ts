/** Short programs and CLI commands, from their start to their exit. Node with an empty program is their floor. */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { runnableFile } from "../../../src/lib/thread.ts";
import { cli, until } from "../../../test/processes/process-cluster.ts";
import { inputOf, names, pick } from "../../lib/application.ts";
import { builtProgram } from "../../lib/built-app.ts";
import { hasChosenRow } from "../../lib/choice.ts";
import { bothVersions } from "../../lib/release.ts";
import type { Row } from "../../lib/rows.ts";
import { inTurns } from "../../lib/turns.ts";
import { startBullmqOnRedis } from "../../systems/bullmq.ts";
import { startHosted } from "../../systems/skein.ts";
import type { Servers } from "../../systems/system.ts";

/** A start runs Node with these arguments, and returns the milliseconds until its exit. */
type Start = (args: readonly string[], expected?: RegExp) => Promise<number>;
type Turns = Record<string, () => Promise<number>>;

const work = "plain";
const task = pick(names, 0);
const program = "a program that enqueues one job";

/** Each has a pattern that its output must match. */
const commands: readonly (readonly [name: string, RegExp, ...args: string[]])[] = [
  ["enqueue", /\w/, task, JSON.stringify(inputOf(0))],
  ["status", /m1/],
  ["job list", new RegExp(task)],
  ["queue list", /default/],
  ["worker list", /active/],
  ["app list", /bench/],
  ["schedule list", /schedules/i],
  ["version", /\d+\.\d+\.\d+/],
  ["--help", /enqueue/],
];

export async function programStarts(quick: boolean): Promise<Row[]> {
  await using open = new AsyncDisposableStack();
  const turns = new Map<string, Turns>();
  const add = (what: string, name: string, turn: () => Promise<number>) =>
    (turns.getOrInsert(what, {})[name] = turn);
  for (const [name, version] of bothVersions(open)) {
    const servers = await startHosted(open, { work, ...version });
    const start = starterOf({ SKEIN_URL: servers.address.url, SKEIN_TOKEN: servers.address.token });
    const enqueue = checkingJobs(start, servers);
    const file = builtProgram(
      new URL("./enqueue-one.ts", import.meta.url),
      version.release?.folder,
    );
    // The lists need a job.
    await enqueue([file]);
    add(program, name, () => enqueue([file]));
    for (const [command, expected, ...more] of commands) {
      const args = [version.release?.cli ?? cli, ...command.split(" "), ...more];
      const run = command === "enqueue" ? enqueue : start;
      add(`\`skein ${command}\``, name, () => run(args, expected));
    }
  }
  const start = starterOf({});
  const bullmq = await startBullmqOnRedis(open, { work });
  const enqueue = checkingJobs(start, bullmq);
  const file = runnableFile(new URL("../../peers/enqueue-one.ts", import.meta.url));
  add(program, "BullMQ on Redis", () => enqueue([file, JSON.stringify(bullmq.address)]));
  const rows: Row[] = [];
  for (const [what, own] of turns) {
    if (!hasChosenRow(what)) continue;
    const all = { ...own, "empty Node": () => start(["--eval", "0"]) };
    // This fills the compile cache.
    await inTurns(1, all);
    rows.push({ what, unit: "ms", samples: await inTurns(quick ? 1 : 7, all) });
  }
  return rows;
}

function starterOf(more: Readonly<Record<string, string>>): Start {
  const env = { ...process.env, ...more };
  return async (args, expected = /^$/) => {
    const began = performance.now();
    const { stdout, stderr } = await promisify(execFile)(process.execPath, args, { env });
    const ms = performance.now() - began;
    assert.match(stdout + stderr, expected);
    return ms;
  };
}

/** Each of these starts must add one job, which then succeeds. */
function checkingJobs(start: Start, servers: Servers): Start {
  let sent = 0;
  return async (args, expected) => {
    const ms = await start(args, expected);
    sent++;
    await until(async () => (await servers.missing(sent)) === 0);
    return ms;
  };
}
