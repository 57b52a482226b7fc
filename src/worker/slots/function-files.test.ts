// What a function sees of stored files.

import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeEach, describe, expect, test } from "vitest";
import { HandClock } from "../../lib/hand-clock.fixture.ts";
import { endReasons } from "../../protocol/model.ts";
import { countInputs, evaluating, FakeStore, filesTrial } from "./files-trial.fixture.ts";
import { encodeSlotFrame } from "./common/frames.ts";

const away = new FakeStore().file("away.fa", "ACGT");

describe("a function", () => {
  const store = new FakeStore();
  const trial = filesTrial(store, evaluating());
  const run = (code: string, file?: unknown) => trial.one({ code, file });
  const valueOf = async (code: string, file?: unknown) => (await run(code, file)).value;
  const digits = store.file("a/digits.txt", "0123456789");
  beforeEach(() => void (store.needs.length = store.secured.length = 0));
  afterAll(() => trial[Symbol.asyncDispose]());

  test("reads a file, and of a slice only its part", async () => {
    const code = "return [await file.text(), await file.slice(5, 8).text()]";
    expect(await valueOf(code, digits)).toEqual(["0123456789", "567"]);
    expect(store.needs).toEqual(["a/digits.txt", "a/digits.txt 5-8"]);
    await trial.until(() => countInputs(trial) === 0 && store.holders === 0);
  });

  test("gets an error for a file that is shorter than its size says", async () => {
    const { message } = await valueOf("return file.text()", { ...digits, size: 11 });
    expect(message).toBe("a/digits.txt is truncated at 10 of 11 bytes");
  });

  test("gets a path with the file's name, or saves its own copy", async () => {
    const code = `const path = await file.path(); await file.save("mine");
      return [path.split("/").pop(), ...[path, "mine"].map((p) => fs.readFileSync(p, "utf8"))]`;
    expect(await valueOf(code, digits)).toEqual(["digits.txt", "0123456789", "0123456789"]);
  });

  test("finds a folder unpacked once for all tasks", async () => {
    const file = store.folder("images", { path: "cats/1", text: "miaow" });
    const input = { code: `return fs.readFileSync(await file.path() + "/cats/1", "utf8")`, file };
    const ends = await trial.run(input, input, input);
    expect(ends.map(({ value }) => value)).toEqual(["miaow", "miaow", "miaow"]);
    expect(store.needs).toEqual(["images"]);
  });

  test.each([
    ["file", store.file("f", "clean"), ""],
    ["folder", store.folder("d", { path: "a/f", text: "clean" }), "/a/f"],
  ])("that writes to its input %s does not change the next task's", async (_, file, inner) => {
    const code = `const path = await file.path() + "${inner}"; const text = fs.readFileSync(path, "utf8");
      fs.chmodSync(path, 0o644); fs.writeFileSync(path, "dirty"); return text`;
    for (let i = 0; i < 5; i++) expect(await valueOf(code, file)).toBe("clean");
  });

  test("fails for good, with the entry's name, if a folder's archive is unsafe", async () => {
    const end = await run("await file.path()", store.folder("bad", { path: "../x" }));
    expect([end.reason, end.value.message]).toEqual([
      "final_error",
      `The archive entry "../x" is outside the directory.`,
    ]);
  });

  test.each([0, 65_536, 65_537, 262_145])("puts a copy of a file of %d bytes", async (size) => {
    const end = await run(`fs.writeFileSync("out.bam", "x".repeat(${size})); const { put } = ctx;
      const bam = await put({ path: "out.bam" }); fs.appendFileSync("out.bam", "later"); return bam`);
    expect(end.value).toEqual(new FakeStore().file("out.bam", "x".repeat(size)));
    expect([end.payloads, end.stored]).toEqual([[end.value.hash], false]);
  });

  test("puts a folder, and reads it back", async () => {
    const code = `fs.mkdirSync("made"); fs.writeFileSync("made/a", "1");
      return fs.readdirSync(await (await ctx.put({ path: "made" })).path())`;
    expect(await valueOf(code)).toEqual(["a"]);
    expect(store.secured).toEqual([]);
  });

  test.each([
    ['{ path: "nothing" }', "no such file"],
    ['fs.createReadStream("nothing")', "no such file"],
    ['(async function* () { yield "ab"; throw new Error("cut"); })()', "after 2 bytes: cut"],
    ['"text", { name: "../x" }', '"../x"'],
  ])("cannot put %s, and keeps no part of it", async (source, message) => {
    const code = `return [await ctx.put(${source}).catch(String), fs.readdirSync(".").join()]`;
    expect(await valueOf(code)).toEqual([
      expect.stringContaining(message),
      expect.not.stringContaining("put-"),
    ]);
  });

  test.each([0, 30_000, 100_000])(
    "has no outcome until the files in its result are secured (%d more bytes)",
    async (size) => {
      const open = store.shut();
      const before = trial.ends.length;
      trial.give({ code: `return [file, file, "x".repeat(${size})]`, file: digits });
      await trial.until(() => store.secured.length > 0);
      expect(await valueOf("return 'overtakes'")).toBe("overtakes");
      expect(store.holders).toBe(1);
      open();
      await trial.until(() => trial.ends.length === before + 2);
      expect(trial.ends.at(-1)).toMatchObject({ payloads: [digits.hash], stored: size > 0 });
      expect([store.needs, store.holders]).toEqual([[], 0]);
    },
  );

  test("cannot return more files than one entry can list", async () => {
    const end = await run(`return Array.from({ length: 10001 }, (_, i) =>
      ({ $skein: "File", hash: String(i).padStart(64, "0"), size: 1 }))`);
    expect(end.value.message).toContain("10001 files, more than the 10000 allowed");
  });

  test("reads the value that a name has now", async () => {
    const code = `return (await ctx.kept("list"))?.[0].text() ?? "none"`;
    expect(await valueOf(code)).toBe("none");
    store.names.set("list", [digits]);
    expect(await valueOf(code)).toBe("0123456789");
  });
});

test("a path from setup lasts as long as the slot, and one from a task does not", async () => {
  const [store, clock] = [new FakeStore(), new HandClock()];
  store.names.set("model", store.file("model", "weights"));
  const setup = `const file = await ctx.kept("model"); return { file, path: await file.path() }`;
  await using trial = filesTrial(store, { ...evaluating(setup), executor: { clock } });
  await trial.one({ code: "await file.path()", file: store.folder("d") });
  expect(countInputs(trial)).toBe(2);
  clock.pass(600_000);
  await trial.until(() => countInputs(trial) < 2);
  const code = `return [fs.readFileSync(ctx.setup.path, "utf8"), await ctx.setup.file.text()]`;
  expect((await trial.one({ code })).value).toEqual(["weights", "weights"]);
  await trial.executor.close();
  await trial.until(() => countInputs(trial) === 0);
});

describe.concurrent("an input that is away ends the attempt with no_input, and renews the slot", () => {
  test.each([
    ["throws another error", "", "await file.text().catch(() => { throw new Error('mine'); })"],
    ["returns without it", "", "return file.path().catch(() => 'x'.repeat(1e5))"],
    ["tries for ever", "", "for (;;) await file.path().catch(() => {})"],
    ["reads it twice", "", "const all = [file.text(), file.text()]; for (const p of all) await p"],
    ["goes on without it in setup", "await (await ctx.kept('m')).text().catch(() => {})", ""],
  ])("if the task %s", async (_, setup, code) => {
    const store = new FakeStore();
    store.names.set("m", away);
    await using trial = filesTrial(store, evaluating(setup));
    trial.give({ code, file: away }, { code: "" });
    await trial.until(() => trial.exit !== undefined);
    expect(trial.events).toEqual(["no_input 0", "dropped 1", "exit"]);
    expect(trial.ends[0]?.value).toMatchObject({ message: "nobody has away.fa", hash: away.hash });
    expect(store.holders).toBe(0);
  });
});

test("a task that waits for data is not silent, and a cancel ends its wait", async () => {
  const [store, clock] = [new FakeStore(), new HandClock()];
  const job = { timeouts: { queuedMs: 0, runMs: 0, silenceMs: 1_000 } };
  await using trial = filesTrial(store, { ...evaluating(), job, executor: { clock } });
  await trial.one({ code: "" });
  clock.pass(100);
  store.shut();
  trial.give({ code: "await file.text()", file: away });
  await trial.until(() => store.needs.length > 0 && trial.started.includes(1));
  clock.pass(3_600_000);
  trial.cancel(1, endReasons.cancelled.code, 1_000);
  await trial.until(() => trial.ends.length === 2);
  expect([trial.ends[1]?.reason, store.holders]).toEqual(["cancelled", 0]);
});

test("a task that writes to the worker's pipe cannot make it read or remove other files", async () => {
  const store = new FakeStore();
  await using trial = filesTrial(store, evaluating());
  const hidden = join(trial.dataDir, "hidden");
  const secret = join(hidden, "put-secret");
  mkdirSync(hidden);
  writeFileSync(secret, "secret");
  const ask = (question: unknown) => ({ kind: "question", id: -1, question });
  const paths = [secret, "../../hidden/put-secret", "put-link", "put-folder/put-secret"];
  const messages = paths.flatMap((path) => [
    ask({ kind: "put", path }),
    ask({ kind: "need", file: { ...away, hash: path }, from: 0, to: 1 }),
    { kind: "read", path },
    { kind: "value", micros: 1, value: { file: path } },
    { kind: "outputs", micros: 1, stdout: "", folder: hidden, files: [{ name: "x", file: path }] },
  ]);
  const odd = [ask(null), ask({ kind: "path", file: { ...away, name: ".." } }), { kind: "value" }];
  for (const [i, message] of [...messages, ...odd].entries()) {
    const frame = encodeSlotFrame([{ ...message, seq: i + 1 }]);
    const code = `for (const name of ["put-link", "put-folder"]) fs.rmSync(name, { force: true });
      fs.symlinkSync(file.secret, "put-link"); fs.symlinkSync(file.hidden, "put-folder");
      fs.writeSync(3, Buffer.from(file.frame))`;
    const { reason } = await trial.one({ code, file: { secret, hidden, frame: [...frame] } });
    expect(reason).toBe(["value", "outputs"].includes(message.kind) ? "error" : "succeeded");
    await trial.until(() => store.holders === 0);
  }
  expect([store.bytes.size, trial.payloads.size, store.needs]).toEqual([0, 0, []]);
  expect(readFileSync(secret, "utf8")).toBe("secret");
});
