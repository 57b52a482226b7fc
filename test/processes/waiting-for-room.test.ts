// A task fills its own queue on a worker that has one place, so its jobs can run only if it releases that place.

import { execFile, spawn } from "node:child_process";
import { mkdir, readFile, symlink, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { createProducer } from "skein/producer";
import { expect, test } from "vitest";
import { cli, ProcessCluster, until } from "./process-cluster.ts";
import { endProcess } from "./tools.ts";

const people = Array.from({ length: 8 }, (_, i) => i);

const tasks = `
import { appendFileSync, existsSync } from "node:fs";
import { setTimeout } from "node:timers/promises";
import { defineTask } from "skein";
import { createProducer } from "skein/producer";

const file = (name) => new URL(name, import.meta.url);

export const mail = defineTask({
  name: "mail",
  async run(to) {
    while (!existsSync(file("open"))) await setTimeout(20);
    appendFileSync(file("ledger"), to + "\\n");
  },
});

export const campaign = defineTask({
  name: "campaign",
  retry: { attempts: 1 },
  run: ({ via, access, people }, ctx) =>
    ctx.step("fan-out", async () => {
      if (via === "detached submits") {
        await Promise.all(people.map((to) => ctx.skein.submit(mail, to, { detached: true })));
        return;
      }
      const jobs = via === "enqueues with a token" ? createProducer(access) : createProducer();
      const all = people.map((input) => ({ task: "mail", input }));
      await jobs.enqueueMany(all, { callTimeout: 100 });
    }),
});
`;

const host = `
import { createWorker } from "skein/worker";
import { campaign, mail } from "./jobs.js";

const [url, token] = process.argv.slice(2);
const worker = createWorker({ app: "shop", url, token }).handle(mail).handle(campaign);
worker.setConcurrency({ queue: "default" }, 1);
await worker.start();
`;

async function writeProject(project: string): Promise<void> {
  await mkdir(join(project, "node_modules"), { recursive: true });
  const root = fileURLToPath(new URL("../..", import.meta.url));
  await symlink(root, join(project, "node_modules/skein"));
  await writeFile(join(project, "package.json"), JSON.stringify({ name: "shop", type: "module" }));
  await writeFile(join(project, "jobs.js"), tasks);
  await writeFile(join(project, "host.js"), host);
}

test.each([
  ["a hosted", "enqueues with a token"],
  ["a hosted", "detached submits"],
  ["an ordinary", "enqueues with a token"],
  ["an ordinary", "enqueues with the attempt's task token"],
])("on %s worker, %s wait for room and double nothing", async (kind, via) => {
  await using cluster = await ProcessCluster.start({ workers: 0 });
  await using skein = await cluster.connect();
  const project = join(cluster.dir, "shop");
  await writeProject(project);
  const access = { url: cluster.url, token: cluster.token };
  const worker =
    kind === "a hosted"
      ? spawn(process.execPath, [join(project, "host.js"), access.url, access.token])
      : cluster.startWorker("w1", ["--app", join(project, "jobs.js")]);
  await using ending = new AsyncDisposableStack();
  ending.defer(async () => void (await endProcess(worker, "SIGTERM")));
  await cluster.workersActive(1);
  const jobs = createProducer(access);
  await jobs.queue("default").set({ queuedMax: 3 });

  const { id, jobId } = await jobs.enqueue("campaign", { via, access, people });
  const why = async () => (await skein.client.why(jobId, 0)).verdict;
  await until(async () => (await why()).includes("has released its capacity"));
  const env = { ...process.env, SKEIN_URL: access.url, SKEIN_TOKEN: access.token };
  const { stdout } = await promisify(execFile)(process.execPath, [cli, "why", jobId], { env });
  expect(stdout.replaceAll(/\s+/g, " ")).toContain('Queue "default" allows at most 3 waiting');

  await writeFile(join(project, "open"), "");
  await jobs.job("campaign", id).result();
  await until(async () => (await skein.client.status()).jobs.unfinished === 0);
  const ledger = (await readFile(join(project, "ledger"), "utf8")).trim().split("\n");
  expect(ledger.map(Number).toSorted((a, b) => a - b)).toEqual(people);
});
