// During an upgrade, workers and masters of two versions share the steps of one job. A file outside the cluster
// lists each effect with the version that caused it.

import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { createProducer } from "skein/producer";
import { expect, test } from "vitest";
import { version as today } from "../../src/lib/version.ts";
import { cli, endProcess, ProcessCluster } from "../processes/process-cluster.ts";
import { linkSkein } from "../tools/frameworks.ts";
import { installRelease, previousRelease as old } from "./releases.ts";

/** The worker `first` runs the flow until it waits for its payment, and `second` runs the rest. */
const mixes = [
  { master: today, first: today, second: old },
  { master: today, first: old, second: today },
  { master: today, first: old, second: old },
  { master: old, first: old, second: today },
  { master: old, first: today, second: today },
];

const patient = { timeout: 60_000 };

const app = `
import { appendFileSync } from "node:fs";
import { createRequire } from "node:module";
import { defineApp, defineTask } from "skein";

const { version } = createRequire(import.meta.url)("skein/package.json");

function effect(ledger, name) {
  appendFileSync(ledger, name + " " + version + "\\n");
  return version;
}

function decline(ledger) {
  effect(ledger, "charge");
  throw Object.assign(new Error("declined"), { name: "CardError", code: "no_funds" });
}

export default defineApp({ name: "shop" });

export const mail = defineTask({ name: "mail", run: ({ ledger, text }) => effect(ledger, text) });

export const order = defineTask({
  name: "order",
  retry: { attempts: 2, backoff: 1 },
  async run({ ledger }, ctx) {
    const seen = {};
    seen.reserved = await ctx.step("reserve", () => effect(ledger, "reserve"));
    seen.large = (await ctx.step("large", () => effect(ledger, "large").padEnd(60_000))).length;
    try {
      await ctx.step("charge", () => decline(ledger));
    } catch ({ name, message, code }) {
      seen.caught = { name, message, code };
      await ctx.step("release", () => effect(ledger, "release"));
    }
    await ctx.sleep("pause", "100ms");
    seen.reminded = await ctx.invoke("remind", mail, { ledger, text: "remind" });
    seen.coupon = await ctx.waitFor("coupon", { timeout: "100ms" });

    seen.paid = await ctx.waitFor("paid", { timeout: "1d" });

    seen.shipped = await ctx.step("ship", () => effect(ledger, "ship"));
    await ctx.sleep("transit", "100ms");
    seen.thanked = await ctx.invoke("thank", mail, { ledger, text: "thank" });
    return seen;
  },
});`;

test.for(mixes)(
  "under a master of $master, a flow that a worker of $first suspends is finished by one of $second",
  async ({ master, first, second }) => {
    using installed = installRelease(old);
    let starting: string = master;
    const options = { workers: 0, cpus: 4, cli: () => (starting === old ? installed.cli : cli) };
    await using cluster = await ProcessCluster.start(options);
    await using skein = await cluster.connect();
    const jobs = createProducer({ skein });
    expect(await skein.client.version()).toMatchObject({ version: master });
    await linkSkein(cluster.dir);
    const startWorker = async (id: string, version: string) => {
      starting = version;
      const folder = version === old ? installed.project : cluster.dir;
      await writeFile(join(folder, "jobs.mjs"), app);
      cluster.startWorker(id, ["--app", join(folder, "jobs.mjs"), "--app-dir", folder]);
      const worker = async () => (await skein.client.workers()).items.find((one) => one.id === id);
      await expect.poll(worker, patient).toMatchObject({ state: "active", version });
    };

    await startWorker("first", first);
    // A slot of its own and a shared slot run steps differently.
    const flows = await Promise.all(
      [1, 10].map(async (perSlot) => {
        const ledger = join(cluster.dir, `ledger-${perSlot}`);
        const { id } = await jobs.enqueue("order", { ledger }, { perSlot });
        return { ledger, job: jobs.job("order", id) };
      }),
    );
    for (const { job } of flows) {
      const waits = async () => (await job.view()).suspended?.waits;
      await expect.poll(waits, patient).toMatchObject([{ name: "paid" }]);
    }
    if (second !== first) {
      await endProcess(cluster.worker("first"), "SIGTERM");
      await startWorker("second", second);
    }

    for (const { job } of flows) expect(await job.send("paid", { cents: 1200 })).toBe("accepted");
    for (const { job, ledger } of flows) {
      expect(await job.result({ timeout: "1m" })).toEqual({
        reserved: first,
        large: 60_000,
        caught: { name: "CardError", message: "declined", code: "no_funds" },
        reminded: first,
        coupon: null,
        paid: { cents: 1200 },
        shipped: second,
        thanked: second,
      });
      // The failing step uses both of its attempts before the `catch` may begin another.
      const before = ["reserve", "large", "charge", "charge", "release", "remind"];
      expect((await readFile(ledger, "utf8")).trimEnd().split("\n")).toEqual([
        ...before.map((name) => `${name} ${first}`),
        ...["ship", "thank"].map((name) => `${name} ${second}`),
      ]);
    }
    expect(cluster.errors).toEqual([]);
  },
);
