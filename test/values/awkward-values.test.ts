// Passes awkward values through every call that takes one. VALUES_SEED chooses other combinations, and
// test/processes/data/awkward-values.test.ts tries every pair of a value and a call.

import { afterEach, expect, test, vi } from "vitest";
import { defineTask } from "../../src/sdk/index.ts";
import { runTask } from "../../src/testing/run-task.ts";
import { createWorker } from "../../src/worker/hosted/index.ts";
import { taskLogAt } from "../../src/worker/slots/common/task-log.ts";
import { give, probe, take, wrap, type Probe } from "./app.ts";
import { build, secret } from "./awkward.ts";
import { startHosted } from "./hosted.ts";
import { bareProbes, checkOnCluster, expected, observed, probes, seed } from "./probes.ts";

afterEach(() => void vi.restoreAllMocks());

const rare: Probe[] = [
  { call: "return", leaf: "huge", around: [] },
  { call: "return", leaf: "failingStream", around: ["field"] },
  { call: "stepValue", leaf: "asyncGetter", around: [] },
  { call: "throw", leaf: "httpError", around: ["field"] },
  { call: "returnStep", leaf: "response", around: [] },
];

test.each([
  [
    "without",
    undefined,
    [...(await probes(2, ["wrapThrow"])), ...bareProbes("return", "throw"), ...rare],
  ],
  ["with", wrap, await probes(1)],
])(
  "a hosted worker %s a wrap ends each job as promised, and emits one event for it",
  async (_, given, all) => {
    await using cluster = await startHosted([probe, give, take], { wrap: given });
    const events = new Map<string, string[]>();
    const note = (job: string, what: string) => events.set(job, [...(events.get(job) ?? []), what]);
    cluster.worker
      .on("succeeded", ({ jobId }) => note(jobId, "succeeded"))
      .on("failed", ({ jobId, error }) => note(jobId, error instanceof Error ? "failed" : "odd"))
      // Listeners throw these values too.
      .on("succeeded", ({ result }) => Promise.reject(result))
      .on("failed", ({ error }) => Promise.reject(error))
      .on("log", ({ fields }) => Promise.reject(fields))
      .on("progress", ({ message }) => Promise.reject(message));
    const ids = await checkOnCluster(cluster.skein, all);
    await expect
      .poll(() => ids.map((id) => events.get(id)))
      .toEqual(all.map((one) => [expected(one) === "failed" ? "failed" : "succeeded"]));
  },
);

test("runTask ends each job as a cluster does", async () => {
  vi.spyOn(console, "error").mockImplementation(() => {});
  const needCluster = [
    "run",
    "runResult",
    "submit",
    "map",
    "enqueue",
    "enqueueMany",
    "send",
  ] as const;
  for (const one of await probes(2, [...needCluster, "options", "wrapThrow"])) {
    const seen = await runTask(probe, one).then(
      (ran) => observed(one, () => ran.result),
      () => "failed",
    );
    expect.soft(seen, `seed ${seed}: ${JSON.stringify(one)}`).toBe(expected(one));
  }
});

test("any logged value yields one bounded line of JSON, without the secrets of errors", () => {
  for (const one of [...bareProbes("log"), { leaf: "huge", around: [] } as const]) {
    const lines: string[] = [];
    const log = taskLogAt("info", (line) => lines.push(line));
    const value = build(one);
    log("a", { id: 7n, value, nested: [value] });
    log("b", value);
    log(value);
    expect(
      lines.map((line) => JSON.parse(line)),
      one.leaf,
    ).toMatchObject([{ msg: "a", id: "7" }, { msg: "b" }, { level: "info" }]);
    expect(
      lines.filter((line) => line.includes(secret) || line.length > 2 ** 21),
      one.leaf,
    ).toEqual([]);
  }
});

class Declined extends Error {
  readonly #code = "card_declined";
  get code(): string {
    return this.#code;
  }
}

test.each([false, true])(
  "an error's getter has the same value in a replay (declared: %s)",
  async (declared) => {
    const codes: string[] = [];
    const pay = defineTask({
      name: "pay",
      ...(declared && { errors: [Declined] }),
      async run(_: null, ctx) {
        await ctx
          .step("charge", () => Promise.reject(new Declined()))
          .catch((error: Declined) => codes.push(error.code));
        await ctx.sleep("later", "1h");
      },
    });
    await runTask(pay, null);
    expect(codes).toEqual(["card_declined", "card_declined"]);
  },
);

test("runTask lists what a task enqueues through worker.jobs, and needs no cluster for it", async () => {
  const { jobs } = createWorker({ app: "shop" });
  const signUp = defineTask({ name: "signUp", run: (to: string) => jobs.enqueue("mail", to) });
  expect((await runTask(signUp, "ada")).enqueued).toMatchObject([{ task: "mail", input: "ada" }]);
});

test("a log line loses the secrets of a serialized error, and keeps the data beside it", () => {
  const lines: string[] = [];
  const log = taskLogAt("info", (line) => lines.push(line));
  const error = { name: "E", message: "no", stack: "E: no", config: {}, sent: [{ token: "t" }] };
  log("failed", error);
  log("failed", { error, config: "kept" });
  const logged = { message: "no", config: "[redacted]", sent: [{ token: "[redacted]" }] };
  expect(lines.map((line): unknown => JSON.parse(line))).toMatchObject([
    logged,
    { error: logged, config: "kept" },
  ]);
});
