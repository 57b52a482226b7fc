// Conformance cases for an archive's lists of jobs, tasks and attempts.

import { deepEqual, equal, ok } from "node:assert/strict";
import { parseFilter } from "../../../protocol/filter.ts";
import { encodeOutcomes, type OutcomeItem } from "../../../protocol/outcome-block.ts";
import type { JobsQuery } from "./archive.ts";
import { listedJobs, outcome, type ArchiveCase } from "./conformance.fixture.ts";
import type { AttemptsCursor, AttemptsQuery } from "./ended-attempts.ts";
import { endEvent, jobEvent } from "./job-events.fixture.ts";
import { decodeJob } from "./job-json.ts";
import type { TenantJobsQuery } from "./tenant-jobs.ts";

const bytesOf = (text: string) => new TextEncoder().encode(text);
const textOf = (bytes: Uint8Array) => new TextDecoder().decode(bytes);

export const listCases: readonly ArchiveCase[] = [
  {
    name: "a tenant's jobs in a window come in pages, and rows are read before a later deletion",
    async run({ open }) {
      await using archive = await open();
      const acme = { own: { tenant: "acme" }, app: "shop" };
      const others = [
        { ...acme, app: "bank" },
        { labels: { of: "acme" } },
        { own: { tenant: "bo" } },
      ];
      // These lie in three spans of the SQLite archive's index.
      const numbers = [1, 2, 65_536, 65_537, 140_000, 140_001];
      archive.add(
        1,
        100,
        numbers.map((job) => jobEvent(job, acme)),
      );
      archive.add(
        2,
        100,
        others.map((job, i) => jobEvent(140_002 + i, job)),
      );
      archive.add(
        3,
        200,
        [1, 2, 65_536].map((job) => endEvent(job, "succeeded", acme)),
      );
      archive.add(4, 300, [endEvent(140_000, "failed", acme)]);
      const found = async (index: number, wall: number, app?: string) => {
        const all: number[] = [];
        for (let beyond: number | undefined = 0; beyond !== undefined;) {
          const query: TenantJobsQuery = {
            tenant: "acme",
            app,
            window: { index, wall },
            beyond,
            limit: 1,
          };
          const { jobs, next } = await archive.tenantJobs(query);
          all.push(...jobs.map(({ number }) => number));
          beyond = next;
        }
        return all;
      };
      deepEqual(await found(4, 200, "shop"), numbers);
      deepEqual(await found(3, 301, "shop"), [65_537, 140_000, 140_001]);
      deepEqual(await found(4, 301), [65_537, 140_001, 140_002]);
      const rows = archive.jobRows([2, 3]);
      archive.add(5, 400, [
        { kind: "retired", job: 2 },
        { kind: "deleted", job: 2 },
      ]);
      deepEqual(
        (await rows).map(({ number }) => number),
        [2],
      );
      deepEqual(await archive.jobRows([2]), []);
    },
  },
  {
    name: "a page of jobs is as long as was asked",
    async run({ open }) {
      await using archive = await open();
      archive.add(
        1,
        100,
        Array.from({ length: 1_100 }, (_, i) => jobEvent(i + 1)),
      );
      for (const filter of ["", "!queue:none"]) {
        equal((await listedJobs(archive, filter, { limit: 1_001 }))[0].length, 1_001);
      }
    },
  },
  {
    name: "jobs are listed newest first, with the total of all that fit",
    async run({ open }) {
      await using archive = await open();
      for (let number = 1; number <= 12; number++) {
        const queue = number % 2 === 0 ? "film" : "night";
        const labels = { third: String(number % 3), all: "1" };
        archive.add(number, 100 + number, [jobEvent(number, { queue, labels })]);
      }
      archive.add(13, 200, [
        endEvent(4, "failed"),
        endEvent(6, "succeeded"),
        { kind: "retired", job: 4 },
      ]);
      const numbers = (filter: string, more: Partial<JobsQuery> = {}) =>
        listedJobs(archive, filter, { limit: 3, ...more });
      deepEqual(await numbers(""), [[12, 11, 10], 12]);
      deepEqual(await numbers("", { beyond: 3 }), [[2, 1], 12]);
      deepEqual(await numbers("", { order: "oldest" }), [[1, 2, 3], 12]);
      deepEqual(await numbers("", { order: "oldest", beyond: 10 }), [[11, 12], 12]);
      deepEqual(await numbers("queue:film"), [[12, 10, 8], 6]);
      deepEqual(await numbers("queue:film", { states: ["failed"] }), [[4], 1]);
      deepEqual(await numbers("", { states: ["failed", "succeeded"] }), [[6, 4], 2]);
      deepEqual(await numbers("", { states: ["unfinished"] }), [[12, 11, 10], 10]);
      deepEqual(await numbers("label.third=0"), [[12, 9, 6], 4]);
      deepEqual(await numbers("label.third=0 queue:film", { states: ["succeeded"] }), [[6], 1]);
      deepEqual(await numbers("label.third=7"), [[], 0]);
      deepEqual(await numbers("queue:none"), [[], 0]);
      const [ended] = await archive.job(4);
      deepEqual(
        [
          ended?.state,
          ended?.ended,
          ended?.endedIndex,
          ended?.retired,
          decodeJob(ended?.json ?? "").state,
        ],
        ["failed", 200, 13, true, "failed"],
      );
    },
  },
  {
    name: "jobs are found by every term and its opposite, in both orders",
    async run({ open }) {
      await using archive = await open();
      for (let number = 1; number <= 12; number++) {
        const labels: Record<string, string> = number % 4 === 0 ? {} : { team: `t${number % 3}` };
        const task = number % 2 === 0 ? "cut" : "glue";
        const by = number === 5 ? "ana" : "token";
        const queue = number > 6 ? "film" : "night";
        archive.add(number, number, [
          jobEvent(number, { queue, labels, task, by, created: number * 10 }),
        ]);
      }
      archive.add(13, 500, [endEvent(3, "failed")]);
      archive.add(14, 600, [endEvent(4, "failed")]);
      const numbers = (filter: string, more: Partial<JobsQuery> = {}) =>
        listedJobs(archive, filter, more);
      deepEqual(await numbers("task:cut queue:night"), [[6, 4, 2], 3]);
      deepEqual(await numbers("by:ana"), [[5], 1]);
      deepEqual(await numbers("!by:token"), [[5], 1]);
      deepEqual(await numbers("!queue:night !task:cut"), [[11, 9, 7], 3]);
      deepEqual(await numbers("label.team=t0,t1 queue:film"), [[10, 9, 7], 3]);
      deepEqual(await numbers("label.team=t0 label.team=t1"), [[], 0]);
      deepEqual(await numbers("!label.team=t0,t1,t2"), [[12, 8, 4], 3]);
      deepEqual(await numbers("created>1970-01-01T00:00:00.100Z"), [[12, 11], 2]);
      deepEqual(await numbers("!created>1970-01-01T00:00:00.020Z"), [[2, 1], 2]);
      deepEqual(await numbers("ended<1970-01-01T00:00:00.550Z"), [[3], 1]);
      deepEqual(await numbers("!ended<1970-01-01T00:00:00.550Z task:cut queue:night"), [
        [6, 4, 2],
        3,
      ]);
      deepEqual(await numbers("task:cut", { states: ["failed"] }), [[4], 1]);
      deepEqual(await numbers("task:cut", { states: [] }), [[], 0]);
      deepEqual(await numbers("", { states: [] }), [[], 0]);
      deepEqual(await numbers("task:cut", { order: "oldest", limit: 2 }), [[2, 4], 6]);
      deepEqual(await numbers("task:cut", { order: "oldest", limit: 2, beyond: 4 }), [[6, 8], 6]);
      deepEqual(await numbers("task:cut", { limit: 2, beyond: 8 }), [[6, 4], 6]);
    },
  },
  {
    name: "jobs are found by parent, unique name, tenant and schedule, and children can be left out",
    async run({ open }) {
      await using archive = await open();
      const child = (job: string) => ({ childOf: { job, task: 0 } });
      const specs = [
        {},
        child("a"),
        child("a"),
        child("b"),
        { unique: "ci main" },
        { tenant: "b" },
      ];
      for (const [at, own] of [...specs, { scheduled: { name: "nightly", wall: 1 } }].entries()) {
        const queue = at % 2 === 0 ? "film" : "night";
        const labels = at < 2 ? { parent: "b" } : {};
        archive.add(at + 1, 1, [jobEvent(at + 1, { queue, labels, own })]);
      }
      archive.add(8, 2, [endEvent(3, "failed", { own: child("a") })]);
      const numbers = (filter: string, more: Partial<JobsQuery> = {}) =>
        listedJobs(archive, filter, more);
      deepEqual(await numbers("parent:a"), [[3, 2], 2]);
      deepEqual(await numbers("parent:b"), [[4], 1]);
      deepEqual(await numbers("parent:a,b queue:night"), [[4, 2], 2]);
      deepEqual(await numbers("child:true", { states: ["failed"] }), [[3], 1]);
      deepEqual(await numbers("!child:true"), [[7, 6, 5, 1], 4]);
      deepEqual(await numbers("!child:true", { limit: 1, beyond: 5 }), [[1], 4]);
      deepEqual(await numbers("!child:true", { states: ["failed"] }), [[], 0]);
      deepEqual(await numbers("!child:true queue:night"), [[6], 1]);
      deepEqual(await numbers("!child:true label.parent=b"), [[1], 1]);
      deepEqual(await numbers('unique:"ci main"'), [[5], 1]);
      deepEqual(await numbers("tenant:b"), [[6], 1]);
      deepEqual(await numbers("search:b"), [[6, 2, 1], 3]);
      deepEqual(await numbers("!search:b"), [[7, 5, 4, 3], 4]);
      deepEqual(await numbers("schedule:nightly !child:true"), [[7], 1]);
      archive.add(9, 3, [{ kind: "retired", job: 3 }]);
      await archive.prune({ endedBefore: 10 });
      deepEqual(await numbers("parent:a"), [[2], 1]);
      deepEqual(await numbers("!child:true"), [[7, 6, 5, 1], 4]);
    },
  },
  {
    name: "attempts of a job or a worker are given newest first, in pages, each once",
    async run({ open }) {
      await using archive = await open();
      archive.add(1, 5, [jobEvent(1), jobEvent(2)]);
      for (let index = 2; index < 50; index++) {
        const worker = `w${index % 2}`;
        const code = index % 5 === 0 ? 1 : 0;
        const items = [0, 1].map((i) => outcome(index * 10 + i, '{"message":"no"}', code));
        const never = { ...outcome(index * 10 + 9), attempt: 0 };
        const block = encodeOutcomes([...items, never]);
        const lost = { attempt: 1, code: 64, charged: false, started: 1, micros: 2, logBytes: 0 };
        archive.add(index, index * 10, [
          { kind: "outcomes", job: 1 + (index % 3 === 0 ? 1 : 0), n: 0, worker, block },
          { kind: "attempt", job: 1, task: index * 10 + 2, worker: "w1", error: null, ...lost },
        ]);
      }
      const all = async (of: AttemptsQuery["of"], filter = "", limit = 7) => {
        const terms = parseFilter("attempts", filter, 0);
        const tasks: number[] = [];
        let before: AttemptsCursor | undefined;
        do {
          const page = await archive.endedAttempts({ of, terms, limit, before });
          ok(page.items.length <= limit);
          for (const { task } of page.items) tasks.push(task);
          before = page.next;
        } while (before);
        return tasks;
      };
      const expected = (job: number, fits: (task: number) => boolean) =>
        Array.from({ length: 500 - 20 }, (_, i) => 499 - i)
          .filter((task) => (task % 10 === 2 ? job === 1 : task % 10 < 2))
          .filter((task) => task % 10 === 2 || (Math.floor(task / 10) % 3 === 0) === (job === 2))
          .filter(fits)
          .map((task) => task);
      const inBlocks = (tasks: number[]) =>
        tasks.toSorted((a, b) => Math.floor(b / 10) - Math.floor(a / 10) || order(a) - order(b));
      // Within a batch, outcomes come before attempt rows, and the last comes first.
      const order = (task: number) => [1, 0, 2][task % 10] ?? 9;
      deepEqual(await all({ job: 1 }), inBlocks(expected(1, () => true)));
      deepEqual(await all({ job: 2 }, "", 1), inBlocks(expected(2, () => true)));
      const isFailed = (task: number) => task % 10 < 2 && Math.floor(task / 10) % 5 === 0;
      deepEqual(await all({ job: 1 }, "state:failed"), inBlocks(expected(1, isFailed)));
      deepEqual(
        await all({ job: 1 }, "state:lost reason:worker_lost"),
        inBlocks(expected(1, (task) => task % 10 === 2)),
      );
      const ofW0 = [...(await all({ worker: "w0" }))];
      ok(ofW0.every((task) => Math.floor(task / 10) % 2 === 0 && task % 10 < 2));
      equal(ofW0.length, 48);
      equal((await all({ worker: "w1" })).length, 96);
      deepEqual(await all({ worker: "w2" }), []);
      const [failed] = (
        await archive.endedAttempts({
          of: { job: 1 },
          terms: parseFilter("attempts", "state:failed", 0),
          limit: 1,
        })
      ).items;
      equal(textOf(failed?.error ?? bytesOf("")), '{"message":"no"}');
      deepEqual([failed?.worker, failed?.ended, failed?.charged], ["w0", 400, true]);
    },
  },
  {
    name: "ended tasks are given in their order, by how they ended and where they ran",
    async run({ open }) {
      await using archive = await open();
      archive.add(1, 5, [jobEvent(1)]);
      const block = (n: number, worker: string, items: readonly OutcomeItem[]) =>
        ({ kind: "outcomes", job: 1, n, worker, block: encodeOutcomes(items) }) as const;
      archive.add(2, 5, [
        block(0, "w2", [outcome(7), outcome(2, "{}", 1)]),
        block(1, "w1", [outcome(9), outcome(3, "{}", 1 | 128), outcome(0)]),
        block(2, "", [{ ...outcome(5, "{}", 32), attempt: 0, micros: 0 }]),
      ]);
      archive.add(3, 6, [block(0, "w1", [outcome(1), outcome(4, "{}", 1)])]);
      const all = async (codes: readonly number[], filter: string, limit: number) => {
        const workers = parseFilter("tasks", filter, 0);
        const tasks: number[] = [];
        for (let from: number | undefined = 0; from !== undefined;) {
          const page = await archive.endedInOrder(1, { codes, workers, from, limit });
          ok(page.tasks.length <= limit);
          tasks.push(...page.tasks.map(({ task }) => task));
          if (page.next === undefined) equal(page.total, tasks.length);
          from = page.next;
        }
        return tasks;
      };
      for (const limit of [1, 2, 100]) {
        deepEqual(await all([0, 1, 32], "", limit), [0, 1, 2, 3, 4, 5, 7, 9]);
        deepEqual(await all([0, 1, 32], "worker:w1", limit), [0, 1, 3, 4, 9]);
        deepEqual(await all([0, 1, 32], "!worker:w1", limit), [2, 5, 7]);
        deepEqual(await all([1, 32], "worker:w1,w3", limit), [3, 4]);
        deepEqual(await all([1, 32], "!worker:w1", limit), [2, 5]);
        deepEqual(await all([0, 1], "worker:w1 worker:w2", limit), []);
      }
      const some = { codes: [1, 32], workers: [], from: 3, limit: 2 };
      const ran = { attempt: 1, code: 1, worker: "w1", micros: 10 };
      deepEqual(await archive.endedInOrder(1, some), {
        tasks: [
          { ...ran, task: 3 },
          { ...ran, task: 4 },
        ],
        next: 5,
        total: 4,
      });
      const { tasks } = await archive.endedInOrder(1, { ...some, from: 5 });
      deepEqual(tasks, [{ task: 5, attempt: 0, code: 32, worker: "", micros: 0 }]);
    },
  },
  {
    name: "ended tasks are all counted and in their order, however many there are",
    async run({ open }) {
      await using archive = await open();
      archive.add(1, 5, [jobEvent(1)]);
      const [blocks, size] = [60, 2_000];
      // The highest tasks end first, and the tasks of one block are far apart.
      for (let index = 2; index < blocks + 2; index++) {
        const items = Array.from({ length: size }, (_, i) =>
          outcome(i * blocks + blocks + 1 - index, "", i % 2),
        );
        const worker = `w${index % 3}`;
        archive.add(index, 5, [
          { kind: "outcomes", job: 1, n: 0, worker, block: encodeOutcomes(items) },
        ]);
      }
      const workers = parseFilter("tasks", "worker:w0", 0);
      for (const codes of [[1], [0, 1]]) {
        const from = 60_000;
        const page = await archive.endedInOrder(1, { codes, workers, from, limit: 100 });
        const fits = (task: number) =>
          (blocks + 1 - (task % blocks)) % 3 === 0 && codes.includes(Math.floor(task / blocks) % 2);
        const expected = Array.from({ length: blocks * size }, (_, task) => task).filter(fits);
        const rest = expected.filter((task) => task >= from);
        deepEqual(
          page.tasks.map(({ task }) => task),
          rest.slice(0, 100),
        );
        deepEqual([page.next, page.total], [rest[100], expected.length]);
      }
    },
  },
];
