// Conformance cases for the figures of named tasks, for unique names, and for changes to ended jobs.

import { deepEqual, equal, ok } from "node:assert/strict";
import { noPhaseCounts } from "../../../core/jobs/phases.ts";
import { totalOf } from "../../../display/task-activity-text.ts";
import { limits } from "../../../protocol/limits.ts";
import { endReasons } from "../../../protocol/model.ts";
import { encodeOutcomes } from "../../../protocol/outcome-block.ts";
import type { ArchiveCase } from "./conformance.fixture.ts";
import type { Measure } from "./named/measures.ts";
import type { TaskActivityQuery, TasksMeasured } from "./named/task-activity.ts";
import { endEvent, jobEvent } from "./job-events.fixture.ts";
import { headOfJson } from "./job-head.ts";
import { decodeJob } from "./job-json.ts";

export const noon = 1_700_000_000_000;

export function measured(kind: Measure["kind"], each: readonly Partial<Measure>[]): TasksMeasured {
  const usual = { kind, task: "charge", count: 1, micros: 0, version: "v1", id: "a" };
  const measures = each.map((more, job) => ({ ...usual, position: 0, job, ...more }));
  return { kind: "measures", measures };
}

export function queryOf(names: readonly string[], more: Partial<TaskActivityQuery> = {}) {
  const known = { app: "shop", failing: null, unfinished: noPhaseCounts() };
  const tasks = names.map((task) => ({ task, ...known }));
  return { tasks, span: "15m", now: noon + 60_000, limit: 10, ...more } as const;
}

export const namedCases: readonly ArchiveCase[] = [
  {
    name: "a plain failure comes with its input, wherever that and its outcome are stored",
    async run({ open }) {
      await using archive = await open();
      const { error, markedFailed } = endReasons;
      const record = { type: "value", name: "a", value: "1" } as const;
      const jobs = [
        { size: 5, code: error.code, isPlain: true },
        { size: 5, code: error.code, own: { callerId: "a", tenant: "acme" }, isPlain: true },
        { size: 5_000, code: error.code, isPlain: true },
        { size: 5, code: markedFailed.code },
        { size: 5_000, code: markedFailed.code },
        { size: 5, code: error.code, records: [record] },
        { size: 5, code: error.code, own: { unique: "u" } },
      ];
      for (const [i, { size, code, records, own, isPlain = false }] of jobs.entries()) {
        const [job, made] = [i + 1, { app: "shop", own: own ?? {} }];
        const bytes = new TextEncoder().encode(`${"1".repeat(size)}\n`);
        const outcome = { task: 0, attempt: 1, code, micros: 1, logBytes: 0, value: bytes };
        archive.add(job, noon, [
          jobEvent(job, made),
          { kind: "inputs", job, first: 0, count: 1, bytes },
          ...(records ? [{ kind: "steps", job, task: 0, first: 1, records } as const] : []),
          { kind: "outcomes", job, n: 1, worker: "w1", block: encodeOutcomes([outcome]) },
          endEvent(job, "failed", made),
        ]);
        if (i % 2 === 0) await archive.flush();
        equal(await archive.isPlainFailure(job), isPlain);
        const found = await archive.plainFailure(job);
        deepEqual(found && Buffer.from(found.input), isPlain ? Buffer.from(bytes) : undefined);
        const [stored] = (await archive.job(job)).map(({ json }) => decodeJob(json));
        if (!found) continue;
        if (own?.callerId) {
          const caller = [{ task: found.job.task, id: own.callerId }];
          const [withRow] = await archive.callerJobs(caller, "row");
          deepEqual([withRow?.row], await archive.job(job));
          const [withOutcome] = await archive.callerJobs(caller, "outcome");
          equal(withOutcome?.outcome?.code, code);
        }
        // A kind's key depends on the order of the fields.
        equal(JSON.stringify({ ...stored, ...found.job }), JSON.stringify(stored));
        equal(found.job.callerId, stored?.callerId);
      }
    },
  },
  {
    name: "a job's head agrees with its JSON, and its relatives are found in any span",
    async run({ open }) {
      await using archive = await open();
      const idOf = (job: number) => job.toString(16).padEnd(16, "f");
      const childOf = { job: idOf(2), task: 0, depth: 1, keeps: false };
      const owns = new Map<number, object>([
        [1, { callerId: "a", tenant: "acme", callKey: "k" }],
        [2, { callerId: "b" }],
        [3, {}],
        [70_000, { callerId: "a", retryOf: idOf(1), origin: { seed: "s" } }],
        [140_000, { childOf }],
        [140_001, { undoOf: { job: idOf(3), task: 0 } }],
      ]);
      const jobs = [...owns.keys()];
      const events = [...owns].flatMap(([job, own]) => [
        jobEvent(job, { id: idOf(job), own }),
        endEvent(job, "failed", { id: idOf(job), own }),
      ]);
      archive.add(1, noon, [
        ...events,
        { kind: "retried", job: 1, by: idOf(70_000) },
        { kind: "idReused", job: 2, by: "c" },
        { kind: "replaced", job: 3, by: "d" },
        { kind: "cancelledLate", job: 3, cancel: { wall: 0 } },
      ]);
      for (const { number, id, json } of await archive.jobRows(jobs)) {
        const head = await archive.jobHead(number);
        deepEqual(head, headOfJson(decodeJob(json), head?.bytes));
        deepEqual(await archive.jobHead(id), head);
      }
      const task = (await archive.jobHead(1))?.task ?? "";
      const linked = () => Promise.all(jobs.map((job) => archive.mayBeLinked(job, idOf(job))));
      deepEqual(await linked(), [true, true, true, false, false, false]);
      equal(await archive.sharesCallerId(1, { task, id: "a" }), true);
      equal(await archive.sharesCallerId(1, { task: "other", id: "a" }), false);
      equal(await archive.sharesCallerId(2, { task, id: "b" }), false);
      archive.add(2, noon, [
        { kind: "deleted", job: 70_000 },
        { kind: "retried", job: 2, by: "e" },
      ]);
      equal((await archive.jobHead(idOf(2)))?.retriedBy, "e");
      equal(await archive.jobHead(70_000), undefined);
      equal(await archive.jobHead(idOf(70_000)), undefined);
      equal((await linked())[0], false);
      equal(await archive.sharesCallerId(1, { task, id: "a" }), false);
    },
  },
  {
    name: "a late close updates the progress of an ended job, and keeps its link to a later job",
    async run({ open }) {
      await using archive = await open();
      const { facts } = endEvent(1, "failed");
      const usual = (JSON.parse(facts.progress) as unknown[]).slice(0, 15);
      const progress = JSON.stringify([...usual, { incomplete: true }]);
      const seen = async () => (await archive.job(1)).map(({ json }) => decodeJob(json))[0];
      archive.add(1, noon, [
        jobEvent(1),
        { ...endEvent(1, "failed"), facts: { ...facts, progress } },
        { kind: "idReused", job: 1, by: "later" },
      ]);
      const { incomplete, ...rest } = { ...(await seen()) };
      equal(incomplete, true);
      archive.add(2, noon, [{ kind: "closedLate", job: 1, progress: facts.progress }]);
      deepEqual(await seen(), rest);
    },
  },
  {
    name: "a retired job keeps a late cancel, and every kind of retry replaces it",
    async run({ open }) {
      await using archive = await open();
      const failed = [1, 2, 3].flatMap((job) => [jobEvent(job), endEvent(job, "failed")]);
      archive.add(1, noon, [...failed, { kind: "retired", job: 3 }]);
      const numbers = async (field: string, not = false) => {
        const created = { kind: "after", field: "created", not: false, at: 0 } as const;
        const terms = [{ kind: "is", field, not, values: ["true"] } as const, created];
        const { items, total } = await archive.jobs({ terms, order: "oldest", limit: 9 });
        equal(total, items.length);
        return items.map(({ number }) => number);
      };
      deepEqual(await numbers("replaced", true), [1, 2, 3]);
      archive.add(2, noon, [
        { kind: "retried", job: 1, by: "a" },
        { kind: "replaced", job: 2, by: "b" },
        { kind: "cancelledLate", job: 3, cancel: { wall: 0, said: "refunded" } },
      ]);
      deepEqual(await numbers("retried"), [1]);
      deepEqual(await numbers("replaced"), [1, 2]);
      deepEqual(await numbers("replaced", true), [3]);
      const [job] = (await archive.job(3)).map(({ json }) => decodeJob(json));
      deepEqual(job?.cancelledAfterFailure, { at: "1970-01-01T00:00:00.000Z", reason: "refunded" });
    },
  },
  {
    name: "a deleted job supersedes the nearest remaining job with its unique name, however far back",
    async run({ open }) {
      await using archive = await open();
      const own = { unique: "price" };
      const jobs = [
        [1, "a"],
        [2, "a"],
        [3, "b"],
        [65_536, "a"],
        [200_000, "a"],
        [200_001, "a"],
      ] as const;
      const events = jobs.flatMap(([job, by]) => [
        jobEvent(job, { own, by }),
        endEvent(job, "failed", { own, by }),
      ]);
      archive.add(1, noon, events);
      archive.add(
        2,
        noon,
        [65_536, 200_000].map((job) => ({ kind: "deleted", job })),
      );
      const { items } = await archive.jobs({ terms: [], order: "oldest", limit: 9 });
      const marks = items.map(({ json }) => decodeJob(json).supersededBy);
      deepEqual(marks, [undefined, jobEvent(200_000).facts.id, undefined, undefined]);
    },
  },
  {
    name: "the figures of a task and its verdict outlast a restart, and a replay counts nothing twice",
    async run({ open }) {
      const first = await open();
      const failures = [measured("attemptFailed", [{}, {}, {}])];
      first.add(1, noon, failures);
      first.sampleBacklogs(noon, [["charge", 7]]);
      await first.flush();
      await first[Symbol.asyncDispose]();
      await using archive = await open();
      const [failing] = archive.failingTasks;
      deepEqual([failing?.task, failing?.since, failing?.retrying], ["charge", noon, 3]);
      archive.add(1, noon, failures);
      archive.add(2, noon + 1, [measured("attemptSucceeded", [{}])]);
      const { items } = await archive.taskActivity(queryOf(["charge"]));
      deepEqual(items[0]?.attempts.slice(-4), [4, 0, 0, 0]);
      deepEqual(items[0]?.failedAttempts.slice(-4), [3, 0, 0, 0]);
      await archive.flush();
      deepEqual(archive.failingTasks, []);
    },
  },
  {
    name: "a queue's series has the most tasks that were ready in each step",
    async run({ open }) {
      await using archive = await open();
      for (const ready of [2, 7, 3]) archive.sampleBacklogs(noon, [], [["mail", ready]]);
      const query = { queues: ["mail", "idle"], span: "15m", now: noon + 10_000 } as const;
      const [mail, idle] = await archive.queueActivity(query);
      deepEqual(mail?.ready.slice(-3), [0, 7, 0]);
      deepEqual(idle?.ready.slice(-3), [0, 0, 0]);
    },
  },
  {
    name: "percentiles cover the span, the worst task comes first, and old figures leave the span",
    async run({ open }) {
      await using archive = await open();
      const times = Array.from({ length: 100 }, (_, n) => ({ micros: (n + 1) * 1_000 }));
      archive.add(1, noon, [measured("attemptSucceeded", times.slice(0, 30))]);
      archive.sampleBacklogs(noon, [["charge", 7]]);
      archive.sampleBacklogs(noon + 1, [["charge", 2]]);
      archive.add(2, noon + 30_000, [
        measured("attemptSucceeded", times.slice(30)),
        measured("attemptFailed", [{ task: "mail" }]),
      ]);
      const { items } = await archive.taskActivity(queryOf(["idle", "charge", "mail"]));
      const [mail, idle, charge] = items;
      deepEqual([mail?.task, idle?.run.p95], ["mail", null]);
      ok(Math.abs((charge?.run.p50 ?? 0) / 50 - 1) < 0.091);
      ok(Math.abs((charge?.run.p95 ?? 0) / 95 - 1) < 0.091);
      deepEqual(charge?.backlog.slice(-4), [7, 0, 0, 0]);
      const later = { now: noon + 3_600_000, limit: 0 };
      const attemptsIn = async (span: TaskActivityQuery["span"]) =>
        totalOf((await archive.taskActivity(queryOf(["charge"], { ...later, span }))).attempts);
      deepEqual([await attemptsIn("15m"), await attemptsIn("24h")], [0, 100]);
    },
  },
  {
    name: "a time bucket has room for a bounded number of tasks, and a failing one is not forgotten",
    async run({ open }) {
      await using archive = await open();
      const names = Array.from({ length: limits.activeTasksMax + 50 }, (_, n) => `task-${n}`);
      const many = names.map((task) => ({ task }));
      const counted = async () => {
        const { attempts, isCut } = await archive.taskActivity(queryOf(names));
        return [totalOf(attempts), isCut];
      };
      // The failing task takes one permit.
      const fit = limits.activeTasksMax - 1;
      archive.add(1, noon, [
        measured("failed", [{}, {}, {}]),
        measured("attemptSucceeded", many.slice(0, fit)),
      ]);
      deepEqual(await counted(), [fit, false]);
      archive.add(2, noon, [measured("attemptSucceeded", many.slice(fit, fit + 1))]);
      deepEqual(await counted(), [fit, true]);
      archive.add(3, noon, [measured("attemptSucceeded", many.slice(fit + 1))]);
      await archive.flush();
      equal(archive.failingTasks[0]?.task, "charge");
    },
  },
];
