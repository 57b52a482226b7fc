/** `skein drill` and `skein status --wait` with real processes. The cases share one cluster that is full of work. */
import { mkdirSync, readdirSync } from "node:fs";
import { join } from "node:path";
import type { Skein } from "skein";
import { afterAll, afterEach, beforeAll, describe, expect, test } from "vitest";
import type { Check } from "../../src/cli/drill/steps.ts";
import { Said } from "../faults/tools.ts";
import { hasEnded, ProcessCluster, processesIn, until } from "./process-cluster.ts";

const ofBusyMachine = /journal of m\d is slow|event loop/i;

let cluster: ProcessCluster;
let skein: Skein;
let tmp: string;

beforeAll(async () => {
  cluster = await ProcessCluster.start({
    masters: 2,
    workers: 1,
    workerArgs: ["--amount", "seat=2"],
  });
  skein = await cluster.connect();
  tmp = join(cluster.dir, "drills");
  mkdirSync(tmp);
});
afterAll(async () => {
  await skein[Symbol.asyncDispose]();
  await cluster[Symbol.asyncDispose]();
});

function start(line: string, env: Readonly<Record<string, string>> = {}): Said {
  return new Said(line.split(" "), { SKEIN_DATA: cluster.dir, TMPDIR: tmp, ...env });
}

async function tokenOf(name: string, role: string) {
  const made = start(`token create ${name} --role ${role}`);
  await made.ended();
  const [SKEIN_TOKEN = ""] = /skn_\S+/.exec(made.stdout) ?? [];
  return { SKEIN_TOKEN, SKEIN_URL: cluster.urls.join(",") };
}

/** A busy machine may miss a promised time, so the times decide only what the exit code must be. */
async function checksOf(drill: Said): Promise<string[]> {
  const code = await drill.ended(240_000);
  expect(drill.stdout, drill.stderr).not.toBe("");
  const { checks, kept } = JSON.parse(drill.stdout) as { checks: Check[]; kept: boolean };
  expect(JSON.parse(drill.stdout)).toMatchObject({ apiVersion: "skein/v1" });
  for (const check of checks) {
    const isTimed = check.name === "recovery" || check.name === "handOver";
    if (isTimed) expect(check.ms, check.text).not.toBeNull();
    expect(check.kept, check.text).toBe((check.ms ?? 0) <= (check.promisedMs ?? Infinity));
  }
  expect([kept, code]).toEqual(checks.every((check) => check.kept) ? [true, 0] : [false, 1]);
  return checks.map(({ name }) => name);
}

describe("a drill", () => {
  let others: string;
  const strong = { strong: true };
  const problems = async () =>
    (await skein.client.overview(strong)).attention
      .map(({ text }) => text)
      .filter((text) => !ofBusyMachine.test(text));
  const workerIds = async () => (await skein.client.workers({}, strong)).items.map(({ id }) => id);

  beforeAll(async () => {
    const code = { kind: "command" as const, argv: ["sleep", "3600"] };
    // These tasks ask for no cpu and no memory.
    const spec = { task: "sit", code, needs: { amounts: { seat: 1_000 } } };
    ({ id: others } = await skein.client.submit({ spec, inputs: [1, 2, 3, 4, 5, 6] }));
  });
  afterAll(() => skein.client.cancelJob(others));

  // It leaves nothing behind, and has touched no other work.
  afterEach(async () => {
    await expect.poll(workerIds).toEqual(["w1"]);
    await expect.poll(() => [readdirSync(tmp), processesIn(tmp)]).toEqual([[], []]);
    const { items: tokens } = await skein.client.tokens({}, strong);
    expect(tokens.filter(({ role }) => role === "worker")).toEqual([]);
    const { items: queues } = await skein.client.queues();
    expect(queues.map(({ name }) => name)).toEqual(["default"]);
    const status = await skein.client.status(strong);
    expect([await problems(), status.tasks]).toMatchObject([[], { assigned: 2, ready: 4 }]);
    expect(status.jobs.unfinished).toBe(1);
    const findings = (await skein.client.incidents()).items.flatMap((one) => one.findings);
    expect(
      findings.filter(({ kind }) => kind !== "JournalSlow" && kind !== "EventLoopLag"),
    ).toEqual([]);
    expect(await skein.client.job(others, strong)).toMatchObject({ attempts: 2, attemptsLost: 0 });
  });

  test("with --leader makes the other master lead", async () => {
    const before = await cluster.leader();
    let drill = start("drill --leader --json");
    // A machine that is busy with other tests can be a real alert for a while.
    while ((await drill.ended(240_000)) === 5 && ofBusyMachine.test(drill.stderr)) {
      await until(
        async () => (await skein.client.incidents()).items.every((one) => one.until),
        240_000,
      );
      drill = start("drill --leader --json");
    }
    expect(await checksOf(drill)).toContain("handOver");
    expect(await cluster.leader()).not.toBe(before);
  });

  test("runs beside another one, and the status never shows either", async () => {
    const drills = [
      start("drill --json"),
      start("drill --json", await tokenOf("olga", "operator")),
    ];
    const seen = new Set<string>();
    await until(async () => {
      const { workers, slots } = await skein.client.status(strong);
      seen.add(JSON.stringify([await problems(), workers, slots]));
      return drills.every(({ child }) => hasEnded(child));
    }, 240_000);
    for (const drill of drills)
      expect(await checksOf(drill)).toEqual(["recovery", "processes", "outcomes"]);
    expect([...seen]).toHaveLength(1);
    const { items } = await skein.client.eventList({ limit: 1_000 });
    const losses = items.filter(({ kind }) => kind === "worker.lost");
    expect(new Set(losses.map(({ level }) => level))).toEqual(new Set(["info"]));
  });

  test.each([
    ["SIGINT", 130],
    ["SIGKILL", null],
  ] as const)("cleans up after %s", async (signal, code) => {
    const drill = start("drill", await tokenOf(signal, "operator"));
    await until(async () => (await workerIds()).length > 1);
    drill.child.kill(signal);
    expect(await drill.ended()).toBe(code);
  });

  test("is refused for a submitter", async () => {
    const drill = start("drill", await tokenOf("sam", "submitter"));
    expect([await drill.ended(), drill.stderr]).toEqual([4, expect.stringContaining("operator")]);
  });

  test("with --leader is refused while the status has a problem", async () => {
    await skein.client.setQueue("default", { paused: true });
    const drill = start("drill --leader");
    const code = await drill.ended();
    await skein.client.setQueue("default", { paused: false });
    expect([code, drill.stderr]).toEqual([5, expect.stringContaining('"default" is paused')]);
  });
});

describe("status --wait", () => {
  test("does not pass while the leader still believes in a master and a worker that stand still", async () => {
    const [standby] = await cluster.standbys();
    standby?.pause();
    cluster.worker("w1").kill("SIGSTOP");
    // The master that hangs is named first.
    const urls = new Set([standby?.url, ...cluster.urls]);
    const env = { SKEIN_URL: [...urls].join(","), SKEIN_TOKEN: cluster.token };
    const wait = start("status --wait --workers 1 --timeout 4s", env);
    const code = await wait.ended();
    standby?.resume();
    cluster.worker("w1").kill("SIGCONT");
    expect(code, wait.stderr).toBe(6);
    expect(wait.stderr).toMatch(
      new RegExp(`why[^]*${standby?.id} is (unreachable|behind)[^]*w1 is`),
    );
  });

  test("outlasts the restart of every master and worker, as in an upgrade", async () => {
    await cluster.killAll();
    const wait = start("status --wait --workers 1 --json");
    await wait.says(/Waiting/);
    await cluster.startMasters();
    await wait.says(/Active workers: 0 of 1/);
    cluster.startWorker("w1");
    expect(await wait.ended(240_000), wait.stderr).toBe(0);
    expect(JSON.parse(wait.stdout)).toMatchObject({
      masters: { away: [] },
      workers: { active: 1 },
    });
  });
});
