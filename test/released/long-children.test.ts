// A release runs parents until they have submitted their children, and is killed. Today's version then resumes and
// retries them. Version 0.1.0 had no children.

import { execFile } from "node:child_process";
import { copyFile, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { promisify } from "node:util";
import type { Skein } from "skein";
import { expect, test } from "vitest";
import { cli, ProcessCluster } from "../processes/process-cluster.ts";
import { linkSkein } from "../tools/frameworks.ts";
import { installRelease, releases, type Release } from "./releases.ts";

const patient = { timeout: 60_000 };
const sent = ["ann", "ann", "bob", "kim"];
const since = (release: Release) => releases.slice(releases.indexOf(release));

const campaigns = [
  { id: "resumed", stop: "suspended", isBroken: false },
  { id: "interrupted", stop: "inStep", isBroken: false },
  { id: "by-id", stop: "suspended", isBroken: true },
  { id: "in-bulk", stop: "suspended", isBroken: true },
  { id: "interrupted-in-bulk", stop: "inStep", isBroken: true },
];

test.for(since("0.7.0"))(
  "a workflow of %s keeps its children, keys and defaults when it resumes, and when it is retried",
  async (release) => {
    await using site = await siteOf(release);
    const { cluster, folder } = site;
    await using skein = await cluster.connect();
    await site.startWorker({ isApp: true });
    for (const campaign of campaigns)
      await skein.enqueue("campaign", { folder, ...campaign }, { id: campaign.id, perSlot: 10 });
    const expected = linesOf(campaigns, [...sent, "sue", "draft"]);
    await expect.poll(site.ledger, patient).toEqual(expected);
    await expect.poll(() => suspended(skein, "reminder"), patient).toHaveLength(campaigns.length);
    await expect.poll(() => suspended(skein, "campaign"), patient).toHaveLength(3);
    await expectNoMailRunning(skein);

    await site.upgrade();
    await site.startWorker({ isApp: true });
    for (const { id, stop, isBroken } of campaigns) {
      if (stop === "suspended") await skein.job("campaign", id).send("approved");
      if (isBroken) await expect(skein.job("campaign", id).result()).rejects.toThrow("has failed");
    }
    await site.repair();
    await skein.job("campaign", "by-id").retry();
    expect(await skein.queue("default").retry({ task: "campaign" })).toMatchObject({ done: 2 });
    // The failure of a parent has cancelled its reminder, which the retry continues.
    await expect.poll(() => suspended(skein, "reminder"), patient).toHaveLength(campaigns.length);
    for (const { id } of await suspended(skein, "reminder"))
      await skein.client.sendEvent(id, "due", { value: true });

    for (const { id } of campaigns) {
      expect(await skein.job("campaign", id).result({ timeout: "1m" }), id).toEqual({
        sent,
        reminder: { hasSameKey: true },
        hasSameKey: true,
        // That version recorded none.
        hasSameDefaults: release !== "0.7.0",
      });
    }
    expect(await site.ledger()).toEqual(expected);
    expect(cluster.errors).toEqual([]);
  },
);

test.for(since("0.7.0"))(
  "a bulk retry does not repeat the children of a workflow that failed on %s",
  async (release) => {
    await using site = await siteOf(release);
    await using skein = await site.cluster.connect();
    await site.startWorker({ isApp: true });
    const input = { folder: site.folder, id: "failed", isBroken: true };
    await skein.enqueue("campaign", input, { id: "failed" });
    await expect(skein.job("campaign", "failed").result()).rejects.toThrow("has failed");

    await site.upgrade();
    expect(await skein.queue("default").retry({ task: "campaign" })).toMatchObject({
      done: 0,
      refused: [{ message: expect.stringContaining("cannot reuse its child") }],
    });
  },
);

test.for(since("0.6.0"))(
  "a submitted function of %s keeps its children in its next attempt, and when it is retried",
  async (release) => {
    await using site = await siteOf(release);
    const { cluster, folder } = site;
    await using skein = await cluster.connect();
    await site.startWorker({ isApp: false });
    const batches = [{ id: "restarted" }, { id: "retried", isBroken: true }];
    const [restarted = "", retried = ""] = await Promise.all(
      batches.map((batch) => site.submitBatch({ folder, ...batch })),
    );
    const expected = linesOf(batches, sent);
    await expect.poll(site.ledger, patient).toEqual(expected);
    await expectNoMailRunning(skein);

    await site.upgrade();
    await site.startWorker({ isApp: false });
    expect(await skein.job(restarted).results()).toEqual([sent]);
    await expect(skein.job(retried).results()).rejects.toThrow("has failed");
    await site.repair();
    expect(await (await skein.job(retried).retry()).results()).toEqual([sent]);
    expect(await site.ledger()).toEqual(expected);
    expect(cluster.errors).toEqual([]);
  },
);

function linesOf(parents: readonly { id: string }[], recipients: readonly string[]): string[] {
  return parents.flatMap(({ id }) => recipients.map((to) => `${id} ${to}`)).toSorted();
}

async function suspended({ client }: Skein, task: string) {
  const { items } = await client.jobs({ filter: `task:${task} state:unfinished` });
  const views = await Promise.all(items.map(({ id }) => client.job(id)));
  return views.filter((view) => view.suspended);
}

/** A mail whose outcome the kill prevented from being recorded would rightly run again. */
async function expectNoMailRunning({ client }: Skein): Promise<void> {
  const running = async () => (await client.jobs({ filter: "task:mail state:unfinished" })).items;
  await expect.poll(running, patient).toEqual([]);
}

/** A cluster that runs the release until `upgrade` is called. */
async function siteOf(release: Release) {
  const installed = installRelease(release);
  let now = { cli: installed.cli, project: installed.project };
  const cluster = await ProcessCluster.start({ workers: 0, cpus: 4, cli: () => now.cli });
  const folder = cluster.dir;
  await linkSkein(folder);
  await writeFile(join(folder, "ledger"), "");
  for (const project of [installed.project, folder])
    await copyFile(join(import.meta.dirname, "children-app.mjs"), join(project, "app.mjs"));
  return {
    cluster,
    folder,
    ledger: async () =>
      (await readFile(join(folder, "ledger"), "utf8")).trimEnd().split("\n").toSorted(),
    async startWorker({ isApp }: { isApp: boolean }) {
      const app = ["--app", join(now.project, "app.mjs"), "--app-dir", now.project];
      cluster.startWorker("w1", isApp ? app : []);
      await cluster.workersActive(1);
    },
    async submitBatch(input: object) {
      const script = `import { connect } from "skein";
        import { batch } from "./app.mjs";
        const skein = await connect();
        console.log((await skein.submit(batch, ${JSON.stringify(input)})).id);
        await skein.close();`;
      const env = { ...process.env, SKEIN_URL: cluster.url, SKEIN_TOKEN: cluster.token };
      const args = ["--input-type=module", "--eval", script];
      const run = promisify(execFile)(process.execPath, args, { cwd: now.project, env });
      return (await run).stdout.trim();
    },
    async upgrade() {
      await cluster.killAll();
      now = { cli, project: folder };
      await cluster.startMaster();
      await writeFile(join(folder, "upgraded"), "");
    },
    repair: () => writeFile(join(folder, "repaired"), ""),
    async [Symbol.asyncDispose]() {
      await cluster[Symbol.asyncDispose]();
      installed[Symbol.dispose]();
    },
  };
}
