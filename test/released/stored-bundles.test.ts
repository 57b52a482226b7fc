// Jobs, schedules and services carry their code and their SDK. So the names that an SDK has offered must keep working
// for its bundles, after new programs have lost them. stored-bundles/write.ts recorded the data.

import { mkdtempSync, readFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { brotliDecompressSync } from "node:zlib";
import { defineTask, type Skein } from "skein";
import { openJournal } from "skein/journal";
import { createWorker, type HostedWorker } from "skein/worker";
import { afterAll, beforeAll, expect, test } from "vitest";
import type { Entry } from "../../src/core/entry.ts";
import { createState } from "../../src/core/state.ts";
import { foldBatch } from "../../src/master/deciding/state-machine/replay.ts";
import { startGatewayProcess } from "../processes/gateway-process.ts";
import { ProcessCluster } from "../processes/process-cluster.ts";
import { installRelease, previousRelease, unpack } from "./releases.ts";
import { current } from "./stored-bundles.fixture.ts";

const tasks = {
  double: defineTask({ name: "double", run: (n: number) => 2 * n }),
  note: defineTask({ name: "note", run: (value: unknown) => value }),
};
const withOldOptions = { timeouts: { silenceMs: 120_000 }, onFailure: "ask" };
const resumed = {
  step: 3,
  fields: [
    { type: "Buffer", data: [105, 110] },
    { type: "Buffer", data: [97, 98] },
  ],
  file: "put",
};

let cluster: ProcessCluster;
let skein: Skein;
let app: HostedWorker<typeof tasks>;

beforeAll(async () => {
  const dir = mkdtempSync(join(tmpdir(), "skein-stored-bundles-"));
  const file = join(import.meta.dirname, "stored-bundles", "data.tar.br");
  unpack(brotliDecompressSync(readFileSync(file)), dir);
  cluster = await ProcessCluster.start({ workers: 1, cpus: 4, dir });
  skein = await cluster.connect();
  const token = await cluster.appToken("shop");
  app = createWorker<typeof tasks>({ app: "shop", url: cluster.url, token });
  for (const task of Object.values(tasks)) app.handle(task);
  await app.start();
  await skein.client.setQueue("stored", { paused: false });
});

afterAll(async () => {
  for (const one of [app, skein, cluster]) await one?.[Symbol.asyncDispose]();
});

async function onlyJob(filter: string): Promise<string> {
  const { items } = await skein.client.jobs({ filter });
  expect(items).toHaveLength(1);
  return items[0]?.id ?? "";
}

async function resultOf<Result>(name: string): Promise<Result> {
  const [result] = await skein.job(await onlyJob(`label.stored=${name}`)).results();
  return result as Result;
}

/** No view shows a job's spec, so this reads it from the journal. */
async function specOf(id: string | undefined): Promise<object | undefined> {
  await using journal = await openJournal(`sqlite:${join(cluster.dir, "journal.db")}`);
  const state = createState(journal.journalId);
  let spec: object | undefined;
  const note = (entry: Entry) => {
    if (entry.kind === "jobCreated" && entry.id === id) spec = entry.spec;
  };
  for (const batch of await journal.readAfter(0))
    foldBatch(state, batch, () => {}, undefined, note);
  return spec;
}

test("a bundle of 0.1.0 has no codec, and reads and writes plain JSON", async () => {
  expect(await resultOf("plain-0.1.0")).toEqual({
    input: { $skein: "Map", bytes: { type: "Buffer", data: [97, 98] } },
    bytes: { type: "Buffer", data: [104, 105] },
    map: {},
  });
});

test.for(["0.6.0", "0.11.0"])(
  "a bundle of %s has ctx.save, ctx.saved, and the JSON fields of a Buffer",
  async (release) => {
    // The bundle's own codec decodes the input, and that of 0.6.0 added no fields.
    const fields = release === "0.6.0" ? [{}, resumed.fields[1]] : resumed.fields;
    expect(await resultOf(`resume-${release}`)).toEqual({ ...resumed, fields });
  },
);

test.for(["0.6.0", "0.11.0"])(
  'a bundle of %s submits with outlive, timeouts.silence and "ask"',
  async (release) => {
    const name = `submit-${release}`;
    const { submitted, mapped, child, ran } =
      await resultOf<Record<"submitted" | "mapped" | "child" | "ran", string>>(name);
    expect(ran).toBe(3);
    const parent = await onlyJob(`label.stored=${name}`);
    const children = (await skein.client.jobs({ filter: `parent:${parent}` })).items;
    expect(children.map(({ task }) => task).toSorted()).toEqual(["defined", "echo"]);
    for (const id of [submitted, mapped]) {
      expect(await specOf(id)).toMatchObject(withOldOptions);
      expect(children.map((one) => one.id)).not.toContain(id);
    }
    const ofRun = children.find(({ task }) => task === "echo");
    expect(await specOf(ofRun?.id)).toMatchObject(withOldOptions);
    expect(await specOf(child)).toMatchObject({
      timeouts: { silenceMs: 180_000 },
      onFailure: "ask",
    });
  },
);

test("a stored bundle has the calls about named jobs on its connection", async () => {
  const { jobId, sql, ...rest } = await resultOf<{ jobId: string; sql: object }>("named-0.11.0");
  expect(rest).toEqual({
    doubled: [42, 2, 42, 42, 42],
    queue: "default",
    where: 1,
    // A task's pass lacks this right, so the master's refusal shows that the call has reached it.
    endTokens: "forbidden",
  });
  expect(sql).toMatchObject({
    text: expect.stringContaining("enqueue"),
    values: expect.arrayContaining([expect.stringContaining('"silence":"2m"')]),
  });
  expect(await app.jobs.job("double", "own").view()).toMatchObject({ id: jobId });
  for (const id of ["own", "many", "connected", "producer", "through"]) {
    const view = await app.jobs.job("double", id).view();
    // A named job keeps the timeouts that override its definition with its code.
    const { timeouts, onFailure } = withOldOptions;
    expect(await specOf(view.id)).toMatchObject({ code: { timeouts }, onFailure });
  }
});

test("a stored bundle reads a file with skein.payload", async () => {
  expect(await resultOf("payload-0.11.0")).toBe("stored bytes");
});

test("a stored bundle runs steps with options, and invokes with the old names", async () => {
  expect(await resultOf("steps-0.11.0")).toEqual({ once: false, retried: 2, invoked: 7 });
  const parent = await onlyJob("label.stored=steps-0.11.0");
  expect(await specOf(await onlyJob(`parent:${parent}`))).toMatchObject(withOldOptions);
});

test("the undo of a stored bundle reads begun", async () => {
  const noted = () => app.jobs.job("note", "begun").result();
  await expect.poll(noted, { timeout: 30_000 }).toEqual(["charge"]);
});

test("the bundle of a stored schedule has the old names", async () => {
  await skein.client.runSchedule("yearly");
  expect(await skein.job(await onlyJob("schedule:yearly")).results()).toEqual([resumed]);
});

test("the bundle of a stored service has the old names", async () => {
  await using _gateway = await startGatewayProcess(cluster, "gateway");
  const call = () => skein.call("served", "call");
  await expect
    .poll(call, { timeout: 45_000 })
    .toEqual({ saved: "nothing", type: "Buffer", data: [97, 98] });
  for (const id of ["call", "call-connected"])
    expect(await app.jobs.job("double", id).result()).toBe(42);
});

test("a bundle of today runs on the previous release, as after a rollback", async () => {
  using release = installRelease(previousRelease);
  await using old = await ProcessCluster.start({ workers: 1, cpus: 2, cli: () => release.cli });
  await using connection = await old.connect();
  expect(await connection.run(current, null)).toEqual({
    saved: { step: 1, value: new Set([2]) },
    queues: ["default", "default", "default"],
    once: false,
    child: 3,
  });
});
