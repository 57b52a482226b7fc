import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { PassThrough } from "node:stream";
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from "vitest";
import { SlotFrameReader } from "../common/frames.ts";
import { cell, phase, decodeRows, RowBuffer, rowsFile } from "../common/rows.ts";
import { FunctionPerformer, type PreparedTasks } from "./slot-function.ts";
import { SlotOutbox } from "./slot-outbox.ts";
import { Runner } from "./slot-runner.ts";
import type { FromSlot, SlotJob } from "../common/wire.ts";

let folder: string;
beforeEach(() => (folder = mkdtempSync(join(tmpdir(), "skein-runner-"))));
afterEach(() => rmSync(folder, { recursive: true }));

/** State shared by the module and the test. */
interface Stage {
  readonly ran: unknown[];
  setUp: () => void;
  readonly settingUp: Promise<void>;
}

test.each(["setup", "schema"])(
  "an attempt that is cancelled while its %s is awaited never starts; the next one does, and is timed as a run",
  async (awaited) => {
    const stage = stageOf();
    const { runner, rows, cells } = slot(awaited);
    runner.give({
      ...{ kind: "give", first: 1, tasks: [0, 1], attempts: [1, 1], fences: [7, 7] },
      inputs: Buffer.from('"first"\n"second"\n'),
    });
    await stage.settingUp;
    runner.abort({ kind: "abort", seq: 1, code: 32, reason: "it was cancelled", graceMs: 5_000 });
    stage.setUp();
    const [first, second] = await rows(2);
    expect(stage.ran).toEqual(["second"]);
    expect(first).toMatchObject({ seq: 1, code: 32, micros: 0 });
    expect(first?.value).toContain("it was cancelled; it had not started");
    expect(second).toMatchObject({ seq: 2, code: 0 });
    expect(cells[cell.phase]).toBe(phase.run);
  },
);

test("the outcomes of jobs that yield to each other still share their messages", async () => {
  const { runner, rows, said, buffer } = slot("nothing");
  stageOf();
  const tasks = Array.from({ length: 200 }, (_, i) => i);
  const jobs = JSON.stringify(tasks.map((i) => [1, String(i), "t", {}, [], null]));
  const writes = vi.spyOn(said, "write");
  // This process has no file for rows, and no time passes, so only the yields could cause a write.
  vi.spyOn(buffer, "save").mockReturnValue(true);
  const now = vi.spyOn(performance, "now").mockReturnValue(1);
  onTestFinished(() => now.mockRestore());
  runner.give({
    ...{ kind: "give", first: 1, tasks, attempts: tasks.map(() => 1), fences: tasks, jobs },
    inputs: Buffer.from('"async"\n'.repeat(200)),
  });
  await rows(200);
  expect(writes.mock.calls.length).toBeLessThan(10);
});

function stageOf(): Stage {
  const ran: unknown[] = [];
  let began: () => void = () => {};
  const settingUp = new Promise<void>((resolve) => (began = resolve));
  const stage = { ran, settingUp, setUp: () => {}, began: () => began() };
  (globalThis as Record<string, unknown>)["stage"] = stage;
  return stage;
}

/** A slot's main thread without a process. `rows` resolves once that many rows are sent. */
function slot(awaited: string) {
  const file = join(folder, "module.mjs");
  const wait = `new Promise((resolve) => { stage.setUp = resolve; stage.began(); })`;
  const setup = awaited === "setup" ? `setup: () => ${wait},` : "";
  const validate = `(value) => value === "first" ? ${wait}.then(() => ({ value })) : { value }`;
  const input = awaited === "schema" ? `input: { "~standard": { validate: ${validate} } },` : "";
  writeFileSync(
    file,
    `export const t = { [Symbol.for("skein.task")]: true, name: "t", ${setup} ${input}
      run: (value) => { stage.ran.push(value); return value === "async" ? Promise.resolve(value) : value; } };`,
  );
  const said = new PassThrough();
  const buffer = new RowBuffer(rowsFile.fd);
  const prepared: PreparedTasks = new Map();
  const outbox = new SlotOutbox(said, buffer);
  const runner = new Runner(outbox, buffer, {
    wake: () => {},
    between: () => {},
    performerOf: (job, of) => new FunctionPerformer(job, file, of, prepared),
  });
  runner.serve(job(file));
  return {
    runner,
    said,
    buffer,
    cells: buffer.cells,
    rows: (count: number) => rowsOf(said, count),
  };
}

function job(file: string): SlotJob {
  const code = { kind: "function", file } as const;
  const more = { labels: {}, finalErrors: [], worker: "w1" };
  return { kind: "job", job: "0123456789abcdef", name: "t", code, ...more };
}

async function rowsOf(said: PassThrough, count: number) {
  const reader = new SlotFrameReader();
  const rows: { seq: number; code: number; micros: number; value: string }[] = [];
  for await (const chunk of said) {
    for (const message of reader.push(chunk as Buffer) as FromSlot[]) {
      if (message.kind !== "rows") continue;
      for (const row of decodeRows(message.bytes))
        rows.push({ ...row, value: String(Buffer.from(row.value)) });
    }
    if (rows.length >= count) break;
  }
  return rows;
}
