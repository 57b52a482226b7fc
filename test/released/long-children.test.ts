// A release runs parents until they have submitted their children, and is killed. Today's version then resumes and
// retries them. Version 0.1.0 had no children.

import { join } from "node:path";
import type { Skein } from "skein";
import { expect, test } from "vitest";
import { releasesSince, type Release } from "./releases.ts";
import { startUpgradeSite } from "./upgrade-site.ts";

const patient = { timeout: 60_000 };
const sent = ["ann", "ann", "bob", "kim"];
const siteOf = (release: Release) => startUpgradeSite(release, "children-app.mjs");

const campaigns = [
  { id: "resumed", stop: "suspended", isBroken: false },
  { id: "interrupted", stop: "inStep", isBroken: false },
  { id: "by-id", stop: "suspended", isBroken: true },
  { id: "in-bulk", stop: "suspended", isBroken: true },
  { id: "interrupted-in-bulk", stop: "inStep", isBroken: true },
];

test.for(releasesSince("0.7.0"))(
  "a workflow of %s keeps its children, keys and defaults when it resumes, and when it is retried",
  async (release) => {
    await using site = await siteOf(release);
    const { cluster, folder } = site;
    await site.startWorker({ isApp: true });
    for (const campaign of campaigns)
      await site.jobs.enqueue(
        "campaign",
        { folder, ...campaign },
        { id: campaign.id, perSlot: 10 },
      );
    const expected = linesOf(campaigns, [...sent, "sue", "draft"]);
    await expect.poll(site.ledger, patient).toEqual(expected);
    await expect
      .poll(() => suspended(site.skein, "reminder"), patient)
      .toHaveLength(campaigns.length);
    await expect.poll(() => suspended(site.skein, "campaign"), patient).toHaveLength(3);
    await expectNoMailRunning(site.skein);

    await site.upgrade();
    await site.startWorker({ isApp: true });
    for (const { id, stop, isBroken } of campaigns) {
      if (stop === "suspended") await site.jobs.job("campaign", id).send("approved");
      if (isBroken)
        await expect(site.jobs.job("campaign", id).result()).rejects.toThrow("has failed");
    }
    await site.repair();
    await site.jobs.job("campaign", "by-id").retry();
    expect(await site.jobs.queue("default").retry({ task: "campaign" })).toMatchObject({ done: 2 });
    // The failure of a parent has cancelled its reminder, which the retry continues.
    await expect
      .poll(() => suspended(site.skein, "reminder"), patient)
      .toHaveLength(campaigns.length);
    for (const { id } of await suspended(site.skein, "reminder"))
      await site.skein.client.sendEvent(id, "due", { value: true });

    for (const { id } of campaigns) {
      expect(await site.jobs.job("campaign", id).result({ timeout: "1m" }), id).toEqual({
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

// These releases did not record a task's submits.
test.for(["0.7.0", "0.8.0", "0.9.0"] as const)(
  "a bulk retry does not repeat the children of a workflow that failed on %s",
  async (release) => {
    await using site = await siteOf(release);
    await site.startWorker({ isApp: true });
    const input = { folder: site.folder, id: "failed", isBroken: true };
    await site.jobs.enqueue("campaign", input, { id: "failed" });
    await expect(site.jobs.job("campaign", "failed").result()).rejects.toThrow("has failed");

    await site.upgrade();
    expect(await site.jobs.queue("default").retry({ task: "campaign" })).toMatchObject({
      done: 0,
      refused: [{ message: expect.stringContaining("cannot reuse its child") }],
    });
  },
);

test.for(releasesSince("0.10.0"))(
  "a bulk retry reuses the children of a workflow that failed on %s",
  async (release) => {
    await using site = await siteOf(release);
    await site.startWorker({ isApp: true });
    const input = { folder: site.folder, id: "failed", stop: "suspended", isBroken: true };
    await site.jobs.enqueue("campaign", input, { id: "failed" });
    const job = () => site.jobs.job("campaign", "failed");
    await expect.poll(() => suspended(site.skein, "reminder"), patient).toHaveLength(1);
    await job().send("approved");
    await expect(job().result()).rejects.toThrow("has failed");

    await site.upgrade();
    await site.repair();
    await site.startWorker({ isApp: true });
    expect(await site.jobs.queue("default").retry({ task: "campaign" })).toMatchObject({ done: 1 });
    await expect.poll(() => suspended(site.skein, "reminder"), patient).toHaveLength(1);
    for (const { id } of await suspended(site.skein, "reminder"))
      await site.skein.client.sendEvent(id, "due", { value: true });
    expect(await job().result({ timeout: "1m" })).toMatchObject({ sent });
    expect(await site.ledger()).toEqual(linesOf([input], [...sent, "sue", "draft"]));
  },
);

test("the retries of 0.11.0 can be continued, and need force only if one job has several", async () => {
  await using site = await siteOf("0.11.0");
  const { cluster, folder } = site;
  await site.startWorker({ isApp: true });
  const campaign = { folder, id: "chain", isBroken: true };
  await site.jobs.enqueue("campaign", campaign, { id: "chain" });
  const named = () => site.jobs.job("campaign", "chain");
  await expect(named().result()).rejects.toThrow("has failed");
  await named().retry();
  await expect(named().result()).rejects.toThrow("has failed");
  const ended = async ({ id }: { readonly id: string }) => (await site.skein.job(id).wait()).id;
  const retried = async (id: string) => ended(await site.skein.client.retryJob(id));
  const spec = {
    task: "check",
    code: { kind: "command", argv: ["test", "-e", join(folder, "repaired")] },
  } as const;
  const failedCommand = async () => ended(await site.skein.client.submit({ spec, inputs: [null] }));
  const [first, forked] = [await failedCommand(), await failedCommand()];
  const [last, branch] = [await retried(first), await retried(forked), await retried(forked)];

  await site.upgrade();
  await site.startWorker({ isApp: true });
  await site.repair();
  const { client } = site.skein;
  await expect(client.retryJob(first)).rejects.toThrow(`already been retried by job ${last}`);
  await expect(client.retryJob(branch)).rejects.toMatchObject({ details: { needsForce: true } });
  for (const { id } of [
    await client.retryJob(last),
    await client.retryJob(branch, { force: true }),
  ])
    expect(await site.skein.job(id).wait()).toMatchObject({ state: "succeeded" });
  await named().retry();
  await expect.poll(() => suspended(site.skein, "reminder"), patient).toHaveLength(1);
  for (const { id } of await suspended(site.skein, "reminder"))
    await client.sendEvent(id, "due", { value: true });
  expect(await named().result({ timeout: "1m" })).toMatchObject({ sent, hasSameKey: true });
  expect(await site.ledger()).toEqual(linesOf([campaign], [...sent, "sue", "draft"]));
  expect(cluster.errors).toEqual([]);
});

test.for(releasesSince("0.6.0"))(
  "a submitted function of %s keeps its children in its next attempt, and when it is retried",
  async (release) => {
    await using site = await siteOf(release);
    const { cluster, folder } = site;
    await site.startWorker({ isApp: false });
    const batches = [{ id: "restarted" }, { id: "retried", isBroken: true }];
    const [restarted = "", retried = ""] = await Promise.all(
      batches.map((batch) => site.submitBatch({ folder, ...batch })),
    );
    const expected = linesOf(batches, sent);
    await expect.poll(site.ledger, patient).toEqual(expected);
    await expectNoMailRunning(site.skein);

    await site.upgrade();
    await site.startWorker({ isApp: false });
    expect(await site.skein.job(restarted).results()).toEqual([sent]);
    await expect(site.skein.job(retried).results()).rejects.toThrow("has failed");
    await site.repair();
    expect(await (await site.skein.job(retried).retry()).results()).toEqual([sent]);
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
