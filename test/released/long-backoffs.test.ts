// Version 0.10.0 is killed while its jobs are in a backoff or in a `once` step, and today's version continues them.

import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test, vi } from "vitest";
import { startUpgradeSite } from "./upgrade-site.ts";

const patient = { timeout: 60_000 };
const owners = ["step", "task"] as const;
const payments = [
  { name: "due", backoff: "6s" },
  { name: "distant", backoff: "1d" },
  { name: "exhausted", backoff: "6s", staysDown: true },
  { name: "in-time", backoff: "6s", deadline: "1d" },
  { name: "late", backoff: "14s", deadline: "6s" },
] as const;
const wires = { caught: "wire", retried: "wire", undone: "reversibleWire" };

const open = new AsyncDisposableStack();
let site: Awaited<ReturnType<typeof startUpgradeSite>>;

beforeAll(async () => {
  site = open.use(await startUpgradeSite("0.10.0", "backoffs-app.mjs"));
  const { folder } = site;
  await site.startWorker({ isApp: true });
  const ids: string[] = [];
  for (const owner of owners) {
    for (const { name, backoff, ...input } of payments) {
      const id = `${owner}-${name}`;
      const policy = { retry: { attempts: 3, backoff: [backoff, 1] } };
      const [ofStep, ofTask] = owner === "step" ? [policy, {}] : [{}, policy];
      await site.jobs.enqueue(
        "pay",
        { folder, id, ...input, ...ofStep },
        { id, perSlot: 20, ...ofTask },
      );
      ids.push(id);
    }
  }
  for (const [id, task] of Object.entries(wires))
    await site.jobs.enqueue(task, { folder, id, catches: id === "caught" }, { id, perSlot: 20 });
  await vi.waitFor(
    async () => expect(await site.ledger()).toHaveLength(ids.length + Object.keys(wires).length),
    patient,
  );

  // The pause keeps the release from beginning a second try, however slow the machine is.
  await site.jobs.queue("default").set({ paused: true });
  await writeFile(join(folder, "paused"), "");
  for (const id of ids) {
    const { id: jobId } = await site.jobs.job("pay", id).view();
    await vi.waitFor(
      async () =>
        expect((await site.skein.client.task(jobId, 0)).state).toMatch(/^(backoff|waiting)$/),
      patient,
    );
    expect(await effectsOf(id)).toEqual(["refused", "reserved"]);
  }
  await site.upgrade();
  await site.startWorker({ isApp: true });
  await site.jobs.queue("default").set({ paused: false });
}, 180_000);

afterAll(async () => {
  await using _ = open;
  expect(site.cluster.errors).toEqual([expect.stringMatching(/job parked.*had tries left/)]);
});

describe.for(owners)("a step that 0.10.0 left in a backoff of the %s's policy", (owner) => {
  const job = (name: string) => site.jobs.job("pay", `${owner}-${name}`);
  const effects = (name: string) => effectsOf(`${owner}-${name}`);

  test("is tried again, and the finished step before it is not", async () => {
    expect(await job("due").result(patient)).toBe("charged");
    expect(await effects("due")).toEqual(["charged", "refused", "reserved"]);
  });

  test("has only its remaining tries", async () => {
    await expect(job("exhausted").result(patient)).rejects.toThrow("the provider is down");
    expect(await effects("exhausted")).toEqual(["refused", "refused", "refused", "reserved"]);
  });

  test("wins against a sleep that outlasts the backoff", async () => {
    expect(await job("in-time").result(patient)).toBe("charged");
    expect(await effects("in-time")).toEqual(["charged", "refused", "reserved"]);
  });

  test("is not tried again once a sleep has won the race, and its job is parked until the code stops it", async () => {
    await expect(job("late").result(patient)).rejects.toThrow("had tries left");
    expect(await effects("late")).toEqual(["refused", "reserved"]);
  });

  test("is not tried early, unless its job is moved", async () => {
    await job("due").result(patient);
    expect(await job("distant").view()).toHaveProperty("retryAt");
    expect(await effects("distant")).toEqual(["refused", "reserved"]);
    await job("distant").change({ at: new Date() });
    expect(await job("distant").result(patient)).toBe("charged");
    expect(await effects("distant")).toEqual(["charged", "refused", "reserved"]);
  });
});

describe("a once step in which 0.10.0 was killed", () => {
  const unknown = "may have taken effect";

  test("throws outcome_unknown instead of running again", async () => {
    expect(await site.jobs.job("wire", "caught").result(patient)).toBe("outcome_unknown");
    expect(await effectsOf("caught")).toEqual(["wired"]);
  });

  test("runs again only in a forced retry that starts over", async () => {
    const job = site.jobs.job("wire", "retried");
    await expect(job.result(patient)).rejects.toThrow(unknown);
    expect(await site.jobs.where({ task: "wire" }).retry({ fromStart: true })).toMatchObject({
      done: 0,
      refused: [{}],
    });
    await job.retry();
    await expect(job.result(patient)).rejects.toThrow(unknown);
    expect(await effectsOf("retried")).toEqual(["wired"]);
    await job.retry({ fromStart: true, force: true });
    await job.result(patient);
    expect(await effectsOf("retried")).toEqual(["wired", "wired"]);
  });

  test("counts as begun for the undo", async () => {
    await expect(site.jobs.job("reversibleWire", "undone").result(patient)).rejects.toThrow(
      unknown,
    );
    await expect.poll(() => effectsOf("undone"), patient).toEqual(["reversed send", "wired"]);
  });
});

/** In alphabetical order. */
async function effectsOf(id: string): Promise<string[]> {
  const lines = (await site.ledger()).filter((line) => line.startsWith(`${id} `));
  return lines.map((line) => line.slice(id.length + 1));
}
