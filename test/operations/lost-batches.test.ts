// Replaces the journal of in-process masters with an older copy, and checks how each kind of loss is noticed.

import { cpSync, existsSync, mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { renameSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { createClient, type Client } from "../../src/client/index.ts";
import { manifestOf } from "../../src/core/apps/apps.fixture.ts";
import { silentLog } from "../../src/lib/log.ts";
import { Dialer } from "../../src/lib/tls/dialer.ts";
import { startMaster } from "../../src/master/master.ts";
import type { RunningMaster } from "../../src/master/running-master.ts";
import { backUp } from "../../src/master/storage/backup/backup.ts";
import { restore } from "../../src/master/storage/backup/restore.ts";
import { createProducer } from "../../src/producer/node.ts";
import { createWorker, defineTask } from "../../src/worker/hosted/index.ts";

const token = "the-token-of-every-cluster-in-this-test";
const patiently = { timeout: 15_000 };
let root: string;
let master: RunningMaster | undefined;
let port: number;

const url = () => `http://127.0.0.1:${port}`;
const newClient = () => createClient({ masters: [url()], token });
const producer = () => createProducer({ url: url(), token, callTimeout: "15s" });
const options = { token, log: silentLog, snapshotEvery: { batches: 5 } };

beforeEach(async () => {
  root = mkdtempSync(join(tmpdir(), "skein-lost-"));
  port = 0;
  await start("live");
  await declare();
});
afterEach(async () => {
  await stop();
  rmSync(root, { recursive: true });
});

/** Replaces the running master with one of this directory, at the same address. */
async function start(name: string): Promise<void> {
  await stop();
  master = await startMaster({ ...options, dataDir: join(root, name), port });
  port = Number(new URL(master.url).port);
  await newClient().status({ strong: true });
}

async function stop(): Promise<void> {
  await master?.stop();
  master = undefined;
}

async function copy(from: string, to: string): Promise<void> {
  await stop();
  cpSync(join(root, from), join(root, to), { recursive: true });
}

/** Gives "live" the files of a copy, as a disk snapshot would. Its journal keeps its identity, so only a witness can tell. */
async function rollBackTo(name: string): Promise<void> {
  await stop();
  const [live, kept] = [join(root, "live"), join(root, "kept.db")];
  renameSync(join(live, "journal.db"), kept);
  rmSync(live, { recursive: true });
  cpSync(join(root, name), live, { recursive: true });
  writeFileSync(kept, readFileSync(join(live, "journal.db")));
  renameSync(kept, join(live, "journal.db"));
}

async function declare(): Promise<void> {
  const headers = { authorization: `Bearer ${token}`, "content-type": "application/json" };
  const body = JSON.stringify({ tasks: manifestOf(["mail"]).tasks });
  const response = await fetch(`${url()}/v1/apps/shop/tasks`, { method: "POST", headers, body });
  expect(await response.json()).toEqual({ declared: ["mail"] });
}

async function grow(batches: number, client: Client = newClient()): Promise<void> {
  for (let n = 1; n <= batches; n++) await client.setQueue("other", { weight: n });
}

async function losses() {
  const { attention } = await newClient().overview({ strong: true });
  return attention.filter(({ loss }) => loss !== undefined);
}

async function begun() {
  const { items } = await newClient().eventList({ filter: "kind:trouble.began" });
  return items.flatMap(({ trouble }) => (trouble?.name === "BatchesLost" ? trouble : []));
}

test("a copy of the data directory has one loss, with or without a witness, and a renamed one has none", async () => {
  await copy("live", "older");
  renameSync(join(root, "live"), join(root, "renamed"));
  await start("renamed");
  const witness = newClient();
  await grow(3, witness);
  expect(await losses()).toEqual([]);

  await start("older");
  const loss = { text: expect.stringContaining("the data directory was copied") };
  expect(await losses()).toMatchObject([loss]);
  await witness.status();
  await start("older");
  expect(await losses()).toMatchObject([loss]);
});

test("a producer reports a loss after the journal has outgrown it, and only a new loss follows its acknowledgement", async () => {
  await copy("live", "older");
  await start("live");
  const before = Date.now();
  await producer().enqueue("mail", 1);
  const after = Date.now();
  const late = newClient();
  await late.status();
  await rollBackTo("older");
  await start("live");
  await grow(20);
  await start("live");
  expect(await losses()).toEqual([]);

  await producer().enqueue("mail", 2);
  await expect.poll(begun).toMatchObject([{ facts: { witness: "a producer" } }]);
  const [{ about, facts } = { about: "" }] = await begun();
  expect(facts?.["fromWall"]).toBeLessThanOrEqual(before);
  expect(facts?.["untilWall"]).toBeGreaterThanOrEqual(after);
  await start("live");
  expect((await newClient().status()).verdict).toContain("`skein journal acknowledge`");

  await newClient().acknowledgeLoss(Number(about));
  await copy("live", "oldest");
  await start("live");
  await late.status();
  expect(await losses()).toEqual([]);

  await rollBackTo("oldest");
  await start("live");
  await late.status();
  expect(await losses()).toMatchObject([{ text: expect.stringContaining("a client has seen") }]);
});

test.each(["kept", "trimmed"])(
  "a standby reports the batches in its folder to a leader that has %s those that replaced them",
  async (fate) => {
    await copy("live", "older");
    await start("live");
    await grow(3);
    const { index } = (await newClient().status()).journal;
    await stop();
    const [own, folder] = [
      join(root, "live", "masters", "m1"),
      join(root, "live", "masters", "m2"),
    ];
    cpSync(own, join(root, "older", "masters", "m2"), { recursive: true });
    await rollBackTo("older");
    await start("live");
    const trimmed = () => grow(5).then(async () => (await newClient().status()).journal.trimmed);
    if (fate === "trimmed") await expect.poll(trimmed, patiently).toBeGreaterThan(index + 2);
    const dataDir = join(root, "live");
    await using _ = await startMaster({ ...options, dataDir, id: "m2", port: 0 });
    await expect.poll(begun, patiently).toMatchObject([{ facts: { witness: "master m2" } }]);
    await expect.poll(() => existsSync(join(folder, "lost-batches")), patiently).toBe(false);
  },
);

test("a master that appends the lost batches again reports nothing", async () => {
  await copy("live", "older");
  await start("live");
  await producer().enqueue("mail", 1);
  await stop();
  const journalIn = (name: string) =>
    readdirSync(join(root, name)).filter((file) => file.startsWith("journal.db"));
  for (const file of journalIn("live")) if (file !== "journal.db") rmSync(join(root, "live", file));
  // A file that is overwritten keeps its identity.
  for (const file of journalIn("older"))
    writeFileSync(join(root, "live", file), readFileSync(join(root, "older", file)));
  await start("live");
  await producer().enqueue("mail", 2);
  expect(await losses()).toEqual([]);
});

test("restarts, trims and clients of another cluster do not count as a loss", async () => {
  const client = newClient();
  const journalId = (await client.status()).journal.id;
  const file = join(root, "backup");
  await backUp({ addresses: [url()], token, dialer: new Dialer(), journalId, file });
  await restore({ file, dataDir: join(root, "restored"), id: "m1" });
  await grow(20, client);
  await producer().enqueue("mail", 1);
  const { headers } = await fetch(`${url()}/v1/version`, {
    headers: { authorization: `Bearer ${token}` },
  });
  const ofRelease = {
    authorization: `Bearer ${token}`,
    "skein-seen": headers.get("skein-position") ?? "",
  };
  for (const name of ["live", "restored", "other", "live"]) {
    await start(name);
    if (name === "other") await declare();
    await grow(3, client);
    await producer().enqueue("mail", 1);
    await fetch(`${url()}/v1/version`, { headers: ofRelease });
    const own = name === "restored" ? [{ text: expect.stringContaining("from a backup") }] : [];
    expect([name, await losses()]).toMatchObject([name, own]);
  }
});

/** Returns the batch of the restore's loss. */
async function startFromBackup(): Promise<number> {
  const [journalId, file] = [(await newClient().status()).journal.id, join(root, "backup")];
  await backUp({ addresses: [url()], token, dialer: new Dialer(), journalId, file });
  const { from } = await restore({ file, dataDir: join(root, "restored"), id: "m1" });
  await start("restored");
  return from.index + 1;
}

test("after a restore, earlier jobs and the once steps of new ones wait for the acknowledgement", async () => {
  const effects: string[] = [];
  const earlier = ["paid", "mailed", "cancelled"];
  const later = ["plain", "nested", "unawaited", "raced"];
  const payout = defineTask({
    name: "payout",
    retry: { attempts: 1 },
    async run(id: string, ctx) {
      const wire = () => ctx.step("wire", () => void effects.push(`wire ${id}`), { once: true });
      if (earlier.includes(id)) await ctx.waitFor("approved", { timeout: "1d" });
      if (id === "free" || id === "mailed")
        await ctx.step("mail", () => void effects.push(`mail ${id}`));
      else if (id === "nested") await ctx.step("outer", wire, { timeout: "1m" });
      else if (id === "raced") await Promise.race([wire(), ctx.sleep("deadline", 200)]);
      else if (id === "unawaited") void wire();
      else await wire();
    },
    undo: (id, _, undone) => void effects.push(`undo ${id} ${undone.mayHaveRun("wire")}`),
  });
  const open = () => createWorker({ app: "bank", url: url(), token, version: "1" }).handle(payout);
  const job = (id: string) => producer().job("payout", id);
  const enqueue = (id: string) => producer().enqueue("payout", id, { id });
  const suspend = async (ids: readonly string[]) => {
    for (const id of ids) await enqueue(id);
    for (const id of ids)
      await expect.poll(() => job(id).view(), patiently).toMatchObject({ phase: "suspended" });
  };
  {
    await using before = open();
    await before.start();
    await suspend(earlier);
  }
  const batch = await startFromBackup();
  await using after = open();
  await after.start();
  for (const id of earlier) await job(id).send("approved");
  await job("cancelled").cancel();
  await suspend(later);
  await enqueue("free");
  await job("free").result();
  expect(effects.splice(0)).toEqual(["mail free"]);
  expect(await losses()).toMatchObject([{ loss: batch, text: expect.stringContaining("`once`") }]);
  const { items } = await newClient().loss("all");
  expect(items).toMatchObject([
    { callerId: "paid", isEarlier: true },
    { callerId: "mailed", isEarlier: true },
    { partOf: { callerId: "cancelled" }, undo: true },
    ...later.map((callerId) => ({ callerId, isEarlier: false, steps: ["wire"] })),
  ]);

  await newClient().markTask(items[0]?.id ?? "", 0, { state: "succeeded" });
  await newClient().acknowledgeLoss("all");
  await expect
    .poll(() => effects.toSorted(), patiently)
    .toEqual(["mail mailed", "undo cancelled true", ...later.map((id) => `wire ${id}`).toSorted()]);
});
