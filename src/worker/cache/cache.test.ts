import { writeFileSync } from "node:fs";
import { setImmediate as nextTurn } from "node:timers/promises";
import { expect, test, vi } from "vitest";
import { folderWith } from "../../files/folder.fixture.ts";
import { unlessAborted } from "../../lib/abort.ts";
import { silentLog } from "../../lib/log.ts";
import { limits } from "../../protocol/limits.ts";
import type { JobDescriptor } from "../../protocol/messages.ts";
import { endReasons, type CommandCode } from "../../protocol/model.ts";
import { trialJob } from "../health.ts";
import type { SlotHandlers } from "../slots/executor.ts";
import { cacheKey } from "./cache-key.ts";
import { withCache, type CacheParts } from "./cache.ts";

const file = { hash: "a", size: 1, encoding: "bytes", name: "a" } as const;
const env = { A: "1", B: "2" };
const code: CommandCode = { kind: "command", argv: ["x"], env, stdin: "none", files: [file] };
const job = { ...trialJob, code, cache: { ageMs: 1 } };
const given = { job, task: 0, attempt: 1, fence: 0, input: Buffer.from("1") };
const keyWith = (change: Partial<JobDescriptor>) =>
  cacheKey({ ...given, job: { ...job, ...change } });

test.each<Partial<JobDescriptor>>([
  { task: "other" },
  { code: { ...code, argv: ["x", ""] } },
  { code: { ...code, env: { ...env, B: "3" } } },
  { code: { ...code, env: { ...env, SKEIN_SCHEDULED: "2027" } } },
  { code: { ...code, stdin: "input" } },
  { code: { ...code, files: [{ ...file, name: "b" }] } },
  { code: { ...code, files: [{ ...file, executable: true }] } },
  { environment: { layers: [{ name: "conda", files: [], hash: "e" }] } },
  { needs: { ...job.needs, required: { os: "mac" } } },
  { scratch: true },
])("change %# makes another key", (change) => {
  expect(keyWith(change)).not.toEqual(cacheKey(given));
});

test("amounts, labels and the order of variables are not in the key", () => {
  const needs = { ...job.needs, amounts: { cpu: 2 } };
  const other = { needs, labels: env, code: { ...code, env: { B: "2", A: "1" } } };
  expect(keyWith(other)).toEqual(cacheKey(given));
});

test("the CPUs are in the key of a command that mentions their number", () => {
  const [one, two] = [1_000, 2_000].map((cpu) =>
    keyWith({
      code: { ...code, argv: ["sh", "-c", "split -n $SKEIN_CPUS"] },
      needs: { ...job.needs, amounts: { cpu } },
    }),
  );
  expect(one).not.toEqual(two);
});

test.each([
  ["AT/my data.txt", "1"],
  ["--ref=AT/ref.fa", "1"],
  ["-IAT/ref.fa", "1"],
  ["wc <'AT/my data.txt' | sort", "1"],
  ["file://AT/ref.fa", "1"],
  ["AT/{}.fa", '"ref"'],
  ["stdin", '{"path":"AT/ref.fa"}'],
])("the key of `x %s` with the input %s covers the file's content", async (word, input) => {
  const at = await folderWith();
  const keyOf = (content: string) => {
    for (const name of ["my data.txt", "ref.fa"]) writeFileSync(at(name), content);
    const named = { ...job, code: { ...code, argv: ["x", word.replace("AT", at())] } };
    return cacheKey({ ...given, job: named, input: Buffer.from(input.replace("AT", at())) });
  };
  const first = keyOf("1");
  expect(keyOf("2")).not.toEqual(first);
  expect(keyOf("1")).toEqual(first);
});

const found = { origin: { task: 0 }, code: 0, value: btoa("{}"), payloads: [] };

/** A slot that has asked a leader. Without `lookUp`, the leader has not answered yet. */
function asking(lookUp?: (question: string) => unknown, attempt = given) {
  let answer: (response: unknown) => void = () => {};
  const answered = new Promise((resolve) => (answer = resolve));
  const after = vi.fn((_ms: number, _fire: () => void) => () => {});
  const printed: string[] = [];
  const appendTo = (_to: unknown, { bytes }: { bytes: Buffer }) => printed.push(String(bytes));
  const request = async ({ signal, body }: { signal: AbortSignal; body: () => string }) =>
    lookUp
      ? { kind: "ok", value: { answers: [await lookUp(body())] } }
      : unlessAborted(answered, signal);
  const parts = {
    http: { request },
    attempts: () => ({ upcoming: () => [] }),
    support: { clock: { after }, log: silentLog, logs: { appendTo, ended: () => {} } },
  };
  const real = { id: 1, pid: 1, give: vi.fn(), drop: vi.fn(), cancel: vi.fn(), stop: vi.fn() };
  const start = vi.fn((_job: JobDescriptor, _id: number, _handlers: SlotHandlers) => real);
  const [onOutcomes, onDropped, none] = [vi.fn(), vi.fn(), () => {}];
  const others = { onReady: none, onStarted: none, onProgress: none, onExit: none };
  // A result without files or output needs no other part.
  const executor = withCache({ start }, parts as unknown as CacheParts);
  const slot = executor.start(job, 1, { ...others, onOutcomes, onDropped });
  slot.give([attempt]);
  const hit = () => {
    answer({ kind: "ok", value: { answers: [found] } });
    return nextTurn();
  };
  return {
    slot,
    real,
    inner: start.mock.calls[0]?.[2],
    after,
    hit,
    onOutcomes,
    onDropped,
    printed,
  };
}

test("a hit never reaches the slot that would build and fetch", async () => {
  const { real, hit, onOutcomes } = asking();
  await hit();
  expect(onOutcomes.mock.calls).toMatchObject([[[{ code: 0, given }]]]);
  expect(real.give).not.toHaveBeenCalled();
});

/** What 0.8.0 computes for `given`. */
const releasedCode = "20768902353ae93a5c21e6c0ccd383d3bc590008d6959bea74f205386c61d149";

test("a command's result from 0.8.0, which may be truncated, is not reused", async () => {
  const { real } = asking((question) =>
    question.includes(releasedCode) ? found : { miss: { why: "code" } },
  );
  await nextTurn();
  expect(real.give.mock.calls).toEqual([[[given]]]);
});

test("a command that misses is cached under its key", async () => {
  const { inner, onOutcomes } = asking(() => ({ miss: { why: "code" } }));
  await nextTurn();
  inner?.onOutcomes([{ ...given, given, code: 0, value: given.input, micros: 0, logBytes: 0 }]);
  expect(onOutcomes.mock.calls).toMatchObject([[[{ facts: { cache: { key: cacheKey(given) } } }]]]);
});

test.each([
  ["AT/in", undefined],
  ["echo >> AT/out", undefined],
  ["wc AT/out >> AT/out", "files"],
  ["AT/out", "files"],
  ["AT", "files"],
  ["AT/*.csv", "files"],
])("a command that names %s, and writes AT/out, is kept out by: %s", async (word, unstored) => {
  const at = await folderWith({ in: "" });
  const argv = ["x", word.replace("AT", at())];
  const own = { ...given, job: { ...job, featureLevel: 12, code: { ...code, argv } } };
  const { inner, onOutcomes } = asking(() => ({ miss: { why: "code" } }), own);
  await nextTurn();
  writeFileSync(at("out"), "");
  inner?.onOutcomes([{ ...own, given: own, code: 0, value: own.input, micros: 0, logBytes: 0 }]);
  const cache = { key: expect.anything(), miss: { why: "code" }, unstored };
  expect(onOutcomes.mock.calls).toEqual([[[expect.objectContaining({ facts: { cache } })]]]);
});

test("without an answer in time the task runs, and a late hit is ignored", async () => {
  const { real, after, hit, onOutcomes } = asking();
  after.mock.calls.find(([ms]) => ms === limits.cacheAnswerMs)?.[1]();
  await hit();
  expect(real.give.mock.calls).toEqual([[[given]]]);
  expect(onOutcomes).not.toHaveBeenCalled();
});

test("an attempt that is cancelled while it asks ends once", async () => {
  const { slot, hit, onOutcomes } = asking();
  slot.cancel(given, endReasons.cancelled.code, 0);
  await hit();
  expect(onOutcomes.mock.calls).toMatchObject([[[{ code: endReasons.givenBack.code }]]]);
});

test("an attempt whose slot exits while it asks is only dropped", async () => {
  const { inner, hit, onOutcomes, onDropped } = asking();
  inner?.onExit("it was killed");
  await hit();
  expect(onDropped.mock.calls).toEqual([[[given]]]);
  expect(onOutcomes).not.toHaveBeenCalled();
});
