// A cluster of the first version is upgraded and opened to other machines while an old program keeps it busy.
// test/operations/long-upgrade.test.ts covers the other orders of the upgrade itself.

import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { Said } from "../faults/tools.ts";
import { hasEnded, until } from "../processes/tools.ts";
import { installRelease, type Installed } from "../released/releases.ts";
import { mayNetwork, Network, type Host } from "../tools/hosts.ts";
import { eventually, invite, joinAsWorker } from "./fleet.ts";

// One result in each job is large, so that masters of both versions must copy it to each other.
const tasks = `import { appendFileSync } from "node:fs";
import { hostname } from "node:os";
import { defineTask } from "skein";
export const work = defineTask({ name: "work", run: async ({ n, ledger }) => {
  appendFileSync(ledger, n + "\\n");
  await new Promise((done) => setTimeout(done, 100));
  return { n, host: hostname(), more: String(n).repeat(n % 4 === 0 ? 100_000 : 0) };
} });`;

const program = `import { deepEqual } from "node:assert";
import { connect } from "skein";
import { work } from "./tasks.js";
const skein = await connect();
let isOngoing = true;
process.stdin.resume().on("end", () => (isOngoing = false));
for (let first = 0; isOngoing; first += 4) {
  const numbers = [0, 1, 2, 3].map((n) => first + n);
  const job = await skein.map(work, numbers.map((n) => ({ n, ledger: process.argv[2] })));
  const results = await job.results();
  deepEqual(results.map(({ n }) => n), numbers);
  console.log(results.map(({ host }) => host).join(" "));
}
await skein.close();`;

const ports = { m1: 7420, m2: 7422 };
type Id = keyof typeof ports;
const urlOf = (id: Id) => `http://127.0.0.1:${ports[id]}`;
const masterWords = (id: Id) => ["master", "--json", "--id", id, "--port", String(ports[id])];

async function ready(said: Said): Promise<Said> {
  await said.says(/"ready":true/);
  return said;
}

async function startOldCluster(a: Host, first: Installed) {
  const file = (name: string) => join(first.project, name);
  const old = (args: string[], script = first.cli, env = {}) =>
    new Said(args, { ...a.env, ...env }, "pipe", a.machine.enter, [script]);
  const masters = {
    m1: await ready(old(masterWords("m1"))),
    m2: await ready(old(masterWords("m2"))),
  };
  await ready(old(["worker", "--json", "--cpus", "1"]));
  writeFileSync(file("tasks.js"), tasks);
  writeFileSync(file("main.js"), program);
  const load = old([file("ledger")], file("main.js"), {
    SKEIN_URL: `${urlOf("m1")},${urlOf("m2")}`,
  });
  /** Waits for two more jobs of which this host ran a part. The second began after this call. */
  const worksOn = async (host = "atlas") => {
    const from = load.stdout.length;
    const jobs = () => load.stdout.slice(from).split("\n");
    await until(() => {
      if (hasEnded(load.child)) throw new Error(`the program ended: ${load.stderr}`);
      return jobs().filter((hosts) => hosts.includes(host)).length >= 2;
    }, 120_000);
  };
  const restart = async (id: Id, ...more: string[]) => {
    masters[id].signal("SIGTERM");
    expect(await masters[id].ended()).toBe(0);
    masters[id] = await ready(a.start([...masterWords(id), ...more]));
    await worksOn();
  };
  const lead = async (id: Id) => {
    await eventually(async () => {
      await a.skein(["master", "step-down", "--to", id]);
      return (await a.client([urlOf(id)]).status()).master.leads;
    });
    await worksOn();
  };
  await worksOn();
  const starts = () => readFileSync(file("ledger"), "utf8").trim().split("\n");
  return { old, load, worksOn, restart, lead, starts };
}

test.skipIf(!mayNetwork)(
  "a busy cluster of the first version is upgraded, listens, and gains a host (needs root and namespaces)",
  { timeout: 600_000 },
  async () => {
    using first = installRelease("0.1.0");
    await using network = await Network.make();
    const [a, b] = [await network.add("atlas"), await network.add("borealis")];
    const { old, load, worksOn, restart, lead, starts } = await startOldCluster(a, first);

    await restart("m2");
    for (const leader of ["m2", "m1"] as const) {
      await lead(leader);
      const refused = await a.skein(["token", "create", "ci"]);
      expect(refused.stderr).toContain("Master m1 runs 0.1.0");
      expect(refused.child.exitCode).toBe(5);
      expect(await a.start(["queue", "pause", `of-${leader}`]).ended()).toBe(0);
    }
    await restart("m1");
    await restart("m1", "--listen");
    await restart("m2", "--listen");

    await joinAsWorker(b, [...(await invite(a)), "--cpus", "1"]);
    for (const leader of ["m2", "m1"] as const) {
      await lead(leader);
      await worksOn("borealis");
      const run = old(["run", "--", "echo", "hello"]);
      expect([await run.ended(), run.stdout], run.stderr).toEqual([0, "hello\n"]);
    }
    load.child.stdin?.end();
    expect(await load.ended(), load.stderr).toBe(0);
    expect(starts()).toEqual([...new Set(starts())]);
  },
);
