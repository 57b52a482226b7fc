/** Workers and leaders die, drain and return while blobs are made, copied and freed. */
import { DatabaseSync } from "node:sqlite";
import { cpSync, existsSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { StoredFile } from "skein";
import { expect, test } from "vitest";
import { hasEnded, until } from "../process-cluster.ts";
import { make, measure, textOf } from "./copy-tasks.ts";
import { hashOf, linesOf, Machines, on } from "./machines.ts";

const slow = { workerArgs: ["--data-rate", "500KB"] };

// This test and the next mostly wait, so the others run beside them.
test.concurrent("nothing is lost with a zone, and the copies are made again on the remaining workers (B8)", async (context) => {
  const machines = await Machines.start(context, ["a1", "b1", "b2"]);
  const task = await machines.made("b1", { word: "zone" });
  const hash = hashOf("zone");
  expect(await machines.holders(hash)).toEqual(["a1", "b1"]);
  await machines.cluster.killWorker("a1");
  await until(async () => (await machines.holders(hash)).join() === "b1,b2");
  await machines.cluster.killWorker("b1");
  const reader = await machines.skein.submit(measure, { text: task.output });
  expect(await reader.result()).toBe(100_000);
});

test.concurrent("a task waits while both holders restart, and masters take the copies when the last workers drain (B10, B11)", async (context) => {
  const machines = await Machines.start(context, ["w1", "w2"]);
  const { cluster, skein } = machines;
  const task = await machines.made("w1", { word: "away" });
  await Promise.all([cluster.killWorker("w1"), cluster.killWorker("w2")]);
  await machines.add("w3");
  const reader = await skein.submit(measure, { text: task.output }, on("w3"));
  await until(async () =>
    JSON.stringify(await skein.client.task(reader.id, 0)).includes("no_input"),
  );
  await machines.add("w1", "w2");
  expect(await reader.result()).toBe(100_000);

  const ids = ["w1", "w2", "w3"];
  await Promise.all(ids.map((id) => skein.client.drainWorker(id)));
  await until(() => ids.every((id) => hasEnded(cluster.worker(id))));
  const bytes = await skein.client.payload(hashOf("away"));
  expect(JSON.parse(Buffer.from(bytes).toString())).toBe(textOf("away"));
});

test.concurrent("a task runs again if its worker dies before the record, and nobody notices a death after it (B3)", async (context) => {
  const machines = await Machines.start(context, ["w1", "w2"], slow);
  const { cluster, skein } = machines;
  const [runs, gate] = [machines.file("runs"), machines.file("gate")];
  const maker = () => linesOf(runs).at(-1) ?? "";

  // The second copy would take a minute.
  const unsecured = await skein.submit(make, { word: "one", length: 30_000_000, runs });
  await machines.receiving();
  const first = maker();
  await cluster.killWorker(first);
  expect([await unsecured.result(), linesOf(runs).length]).toEqual([textOf("one"), 2]);
  await machines.add(first);

  // The report is written, but the journal is locked.
  const unrecorded = await skein.submit(make, { word: "two", runs, gate });
  await until(() => linesOf(runs).length === 3);
  const second = maker();
  const journal = new DatabaseSync(machines.file("journal.db"), { timeout: 60_000 });
  try {
    journal.exec("BEGIN IMMEDIATE");
    writeFileSync(gate, "");
    await until(() => existsSync(join(cluster.workerDir(second), "spool.skein")));
    await Promise.all([cluster.killWorker(second), cluster.killMaster()]);
  } finally {
    journal.close();
  }
  await cluster.startMaster();
  expect([await unrecorded.result(), linesOf(runs).length]).toEqual([textOf("two"), 4]);
  await machines.add(second);

  const recorded = await machines.made("w1", { word: "three", runs });
  await cluster.killWorker("w1");
  const reader = await skein.submit(measure, { text: recorded.output });
  expect([await reader.result(), linesOf(runs).length]).toEqual([100_000, 5]);
});

test.concurrent("a copy goes on without any master, and the next leader orders no other (B5)", async (context) => {
  const ids = ["w1", "w2", "w3"];
  const machines = await Machines.start(context, ids, slow);
  const { cluster, skein } = machines;
  const making = { word: "lead", length: 3_000_000, runs: machines.file("runs") };
  const hash = hashOf(making.word, making.length);
  const task = await skein.submit(make, making, on("w1"));
  await machines.receiving();
  await cluster.killMaster();
  await until(async () => (await machines.disksWith(hash, ids)).length === 2);
  const before = await machines.disksWith(hash, ids);
  // The leader waits only a few seconds for lists, which a slow machine could miss.
  cluster.worker("w1").kill("SIGSTOP");
  await cluster.startMaster();
  await cluster.workersActive(2);
  cluster.worker("w1").kill("SIGCONT");
  // Reading the result takes as long as a further copy would.
  expect(await task.result()).toHaveLength(making.length);
  await until(async () => (await machines.holders(hash)).length >= 2);
  expect([await machines.holders(hash), linesOf(making.runs)]).toEqual([before, ["w1"]]);
});

test.concurrent("bytes that are freed and made again at once stay, and so does a replaced file that is being read (B6)", async (context) => {
  const ids = ["w1", "w2"];
  const machines = await Machines.start(context, ids);
  const { skein } = machines;
  const hash = hashOf("again");
  let task = await machines.made("w1", { word: "again" });
  for (let round = 0; round < 20; round++) {
    const next = machines.made(`w${1 + (round % 2)}`, { word: "again" });
    [task] = await Promise.all([next, skein.client.freeResults(task.id)]);
    await until(async () => (await machines.holders(hash)).length >= 2);
  }
  await skein.client.freeResults(task.id);
  await until(async () => (await machines.disksWith(hash, ids)).length === 0, 120_000);

  const length = 20_000_000;
  await skein.keep("model", await skein.put(textOf("old", length)));
  const old = (await skein.kept("model")) as StoredFile;
  let read = 0;
  for await (const piece of old.stream()) {
    if (read === 0) await skein.keep("model", await skein.put(textOf("new")));
    read += piece.length;
  }
  expect(read).toBe(length);
});

test.concurrent("after an older journal is put back, its blobs count again and newer ones are not deleted at once", async (context) => {
  const ids = ["w1", "w2"];
  const machines = await Machines.start(context, ids);
  const { cluster } = machines;
  const copy = machines.file("copy");
  const ofMaster = () => readdirSync(cluster.dir).filter((name) => /^(journal|masters)/.test(name));
  await machines.made("w1", { word: "before" });
  await cluster.killMaster();
  for (const name of ofMaster()) cpSync(machines.file(name), join(copy, name), { recursive: true });
  await cluster.startMaster();
  await cluster.workersActive(2);
  await machines.made("w1", { word: "after" });
  await cluster.killMaster();
  for (const name of ofMaster()) rmSync(machines.file(name), { recursive: true });
  cpSync(copy, cluster.dir, { recursive: true });
  await cluster.startMaster();

  await using skein = await cluster.connect();
  await until(async () => {
    const { complete, blobs } = await skein.client.blobs();
    return (
      complete &&
      blobs === 1 &&
      (await skein.client.payloadCopies(hashOf("before"))).workers.length === 2
    );
  });
  expect(await skein.client.payload(hashOf("before"))).toHaveLength(100_002);
  expect(await machines.disksWith(hashOf("after"), ids)).toContain("w1");
});
