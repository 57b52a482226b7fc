// Beside workers and masters of 0.9.0, an option that they lack is honored or refused, and never ignored.

import type { ChildProcess } from "node:child_process";
import { once } from "node:events";
import { copyFile, readFile, writeFile } from "node:fs/promises";
import { createRequire } from "node:module";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { createWorker } from "skein/worker";
import { afterAll, expect, test } from "vitest";
import { lowestLevelCap } from "../../src/core/masters/feature-level.ts";
import { Closer } from "../../src/lib/closer.ts";
import { cli, ProcessCluster } from "../processes/process-cluster.ts";
import { linkSkein } from "../tools/frameworks.ts";
import { probeOptions, type Option, type Start } from "./option-probes.ts";
import { installRelease } from "./releases.ts";

const old = installRelease("0.9.0");
afterAll(() => old[Symbol.dispose]());

const patient = { timeout: 60_000 };
const refused = (why: RegExp): unknown => expect.stringMatching(`^refused: [^]*(${why.source})`);

const verdicts = (
  ofSteps: unknown,
  ofTasks: unknown,
  ofJobs: unknown,
): Record<Option, unknown> => ({
  retry: ofSteps,
  timeout: ofSteps,
  once: ofSteps,
  taskList: ofTasks,
  tenant: ofTasks,
  key: ofTasks,
  jobList: ofJobs,
  delayMax: ofJobs,
});

test.for(["today", "capped"] as const)(
  "today's versions honor every option: %s",
  async (master) => {
    await using site = await siteOf(master);
    expect(await site.probe(site.hosted(createWorker))).toEqual(
      verdicts("honored", "honored", "honored"),
    );
  },
);

test.for([
  ["0.9.0", "hosted"],
  ["0.9.0", "submitted"],
  ["beside 0.9.0", "hosted"],
  ["beside 0.9.0", "submitted"],
] as const)(
  "under a master that is %s, a %s task has every option refused",
  async ([master, way]) => {
    await using site = await siteOf(master);
    const start = way === "hosted" ? site.hosted(createWorker) : site.submitted(cli);
    const why = refused(/m2 runs 0\.9\.0|0\.10\.0|backoff|keysFrom|delayMax/);
    expect(await site.probe(start)).toEqual(verdicts(why, why, why));
  },
);

const tooOld = refused(/Upgrade the worker/);

test("a worker of 0.9.0 refuses the steps of a submitted task, and the master applies its other options", async () => {
  await using site = await siteOf("today");
  expect(await site.probe(site.submitted(old.cli))).toEqual(verdicts(tooOld, "honored", "honored"));
});

test.for(["hosted", "app"] as const)(
  "a worker of 0.9.0 refuses the options in today's definitions: %s",
  async (way) => {
    await using site = await siteOf("today");
    const worker = createRequire(join(old.project, "app.js"))("skein/worker");
    const start = way === "app" ? site.inApp(old.cli) : site.hosted(worker.createWorker);
    expect(await site.probe(start)).toEqual(
      verdicts(tooOld, refused(/backoff|keysFrom/), "honored"),
    );
  },
);

const poster = `
import { appendFileSync } from "node:fs";
import { defineTask } from "skein";

export const post = defineTask({
  name: "post",
  async run({ ledger, id }, ctx) {
    if (id === "other") return;
    const publish = async () => {
      appendFileSync(ledger, id + "\\n");
      if (id === "retried") throw new Error("the response was lost");
      await new Promise((resolve) => setTimeout(resolve, 60_000));
    };
    await ctx.step("publish", publish, { once: true });
  },
  undo: ({ ledger, id }, _ctx, { begun }) => appendFileSync(ledger, "undo " + id + " " + begun + "\\n"),
});
export const finalPost = defineTask({ name: "finalPost", run: post.run });`;

test("a job whose once step has begun, its retry and its undo all wait for a worker that is newer than 0.9.0", async () => {
  await using site = await siteOf("today");
  const { cluster, skein } = site;
  const ledger = join(cluster.dir, "ledger");
  const lines = async () => (await readFile(ledger, "utf8")).trimEnd().split("\n").toSorted();
  // The old worker has the old `defineTask` too, so nothing in its process knows of options.
  const startWorker = async (id: string, program: string, folder: string) => {
    await writeFile(join(folder, "poster.mjs"), poster);
    site.startWorker(program, id, ["--app", join(folder, "poster.mjs"), "--app-dir", folder]);
  };
  await startWorker("w1", cli, cluster.dir);
  await cluster.workersActive(1);
  const tasks = { crashed: "finalPost", retried: "finalPost", cancelled: "post" };
  for (const [id, task] of Object.entries(tasks)) await skein.enqueue(task, { ledger, id }, { id });
  await expect(skein.job("finalPost", "retried").result()).rejects.toThrow("response was lost");
  await expect.poll(lines, patient).toEqual(["cancelled", "crashed", "retried"]);

  await cluster.killWorker("w1");
  await startWorker("w1", old.cli, old.project);
  await skein.job("post", "cancelled").cancel();
  await skein.job("finalPost", "retried").retry();
  await skein.enqueue("finalPost", { id: "other" }, { id: "other" });
  await skein.job("finalPost", "other").result();
  const reasons = async () => {
    const { items } = await skein.client.jobs({ filter: "state:unfinished" });
    const whys = await Promise.all(items.map(({ id }) => skein.client.why(id, 0)));
    return whys.map((why) => String(why.reasons.map(({ text }) => text)));
  };
  await expect.poll(reasons, patient).toEqual(Array(3).fill(expect.stringContaining("too old")));

  await startWorker("w2", cli, cluster.dir);
  await expect(skein.job("finalPost", "crashed").result()).rejects.toThrow("may have taken effect");
  await expect(skein.job("finalPost", "retried").result()).rejects.toThrow("response was lost");
  const effects = ["cancelled", "crashed", "retried", "undo cancelled publish"];
  await expect.poll(lines, patient).toEqual(effects);
});

async function siteOf(master: "today" | "capped" | "0.9.0" | "beside 0.9.0") {
  await using opening = new Closer();
  let program = master.endsWith("0.9.0") ? old.cli : cli;
  const env = () => ({ SKEIN_FEATURE_LEVEL: master === "capped" ? String(lowestLevelCap) : "" });
  const masters = master === "beside 0.9.0" ? 2 : 1;
  const options = { masters, workers: 0, cpus: 8, cli: () => program, env };
  const cluster = opening.use(await ProcessCluster.start(options));
  if (masters > 1) await upgradeOnlyLeader(cluster, (next) => (program = next));
  const skein = opening.use(await cluster.connect());
  const { dir, url, token } = cluster;
  await linkSkein(dir);
  await copyFile(join(import.meta.dirname, "options-app.mjs"), join(dir, "app.mjs"));
  const tasks = await import(pathToFileURL(join(dir, "app.mjs")).href);
  const closer = opening.move();

  const startWorker = (worker: string, id: string, flags: readonly string[] = []) => {
    program = worker;
    return cluster.startWorker(id, flags);
  };
  /** Each task has a worker of its own, because a refused definition stops its worker. */
  const enqueuing = (offer: (task: string) => Promise<unknown>): Start => {
    const offers = new Map<string, Promise<unknown>>();
    return async (task, input, given) => {
      await offers.set(task, offers.get(task) ?? offer(task)).get(task);
      return (await skein.enqueue(task, input, given)).jobId;
    };
  };
  return {
    cluster,
    skein,
    startWorker,
    probe: (start: Start) => probeOptions(skein, dir, start),
    submitted(worker: string): Start {
      startWorker(worker, "w1");
      return async (task, input, given) => (await skein.submit(tasks[task], input, given)).id;
    },
    hosted: (create: typeof createWorker) =>
      enqueuing(async (task) => {
        const worker = create({ app: task, version: "v1", url, token });
        closer.defer(() => worker.close());
        // A worker that must wait for the feature level says so, and does not start.
        const waiting = new Promise((_, reject) =>
          worker.on(
            "problem",
            ({ message }) => message.includes("level") && reject(new Error(message)),
          ),
        );
        await Promise.race([worker.handle(tasks[task]).start(), waiting]);
      }),
    inApp: (worker: string) =>
      enqueuing(async (task) => {
        const file = join(dir, `${task}.mjs`);
        await writeFile(file, `export { ${task} } from "./app.mjs";`);
        await registration(
          cluster,
          task,
          startWorker(worker, task, ["--app", file, "--app-dir", dir]),
        );
      }),
    [Symbol.asyncDispose]: () => closer[Symbol.asyncDispose](),
  };
}

/** No cap reaches back to level 9, but a standby of 0.9.0 keeps the cluster there. Its restart returns the leadership to m1. */
async function upgradeOnlyLeader(cluster: ProcessCluster, install: (program: string) => void) {
  const status = async () => (await cluster.leader()).status();
  for (const master of cluster.masters) {
    await expect.poll(async () => (await status())?.masters.standingBy, patient).toHaveLength(1);
    await master.stop();
    install(master.id === "m1" ? cli : old.cli);
    await master.restart();
  }
  await expect.poll(status, patient).toMatchObject({ leader: { id: "m1" }, featureLevel: 9 });
}

/** Rejects with the worker's output if it exits instead. */
async function registration(cluster: ProcessCluster, id: string, child: ChildProcess) {
  let output = "";
  child.stderr?.on("data", (chunk) => (output += chunk));
  const closed = once(child, "close");
  await using skein = await cluster.connect();
  const isOver = async () =>
    child.exitCode !== null || (await skein.client.workers()).items.some((one) => one.id === id);
  await expect.poll(isOver, patient).toBe(true);
  if (child.exitCode !== null) throw await closed.then(() => new Error(output));
}
