import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { parseFilter } from "../../../../protocol/filter.ts";
import type { Archive, ArchiveEvent } from "../archive.ts";
import { endEvent, jobEvent } from "../job-events.fixture.ts";
import { stepsEvent } from "../conformance-steps.fixture.ts";
import { decodeJob } from "../job-json.ts";
import { MemoryArchive } from "../memory-archive.fixture.ts";
import type { ArchiveOptions } from "./connection.ts";
import { openArchive } from "./sqlite-archive.ts";

let dir = "";
beforeEach(() => void (dir = mkdtempSync(join(tmpdir(), "skein-callers-"))));
afterEach(() => rmSync(dir, { recursive: true, force: true }));

const open = (more: Partial<ArchiveOptions> = {}) =>
  openArchive({ path: join(dir, "archive.db"), journalId: "j1", ...more });
const order = (id: string) => ({ task: "order", id });
const named = (callerId: string, task = "order") => ({ task, own: { callerId } });
const idOf = (job: number) => jobEvent(job).facts.id;

function add(archive: Archive, ...events: ArchiveEvent[]): void {
  archive.add(archive.added + 1, 10 * (archive.added + 1), events);
}

async function numbers(archive: Archive, ...ids: string[]) {
  return (await archive.callerJobs(ids.map(order))).map((job) => job?.number);
}

test.each([
  ["SQLite", open],
  ["memory", async () => new MemoryArchive()],
])("in %s an id finds its newest job, until that is retried or pruned", async (_, make) => {
  await using archive: Archive = await make();
  const odd = 'a/b "%" 🎉';
  add(archive, jobEvent(1, named("7")), jobEvent(2, named("7", "invoice")));
  add(archive, jobEvent(3, named(odd)), jobEvent(4, { task: "order", labels: { customer: "8" } }));
  add(archive, endEvent(1, "failed", named("7")), { kind: "retired", job: 1 });
  expect(await archive.callerJobs([order("7"), order(odd), order("8")])).toEqual([
    { number: 1, id: idOf(1), state: "failed" },
    { number: 3, id: idOf(3), state: null },
    null,
  ]);
  add(archive, jobEvent(70_000, named("7")), { kind: "retried", job: 1, by: idOf(70_000) });
  expect(await numbers(archive, "7")).toEqual([70_000]);
  const terms = parseFilter("jobs", "callerId:7 task:order", 0);
  const { items } = await archive.jobs({ limit: 9, order: "oldest", terms });
  expect(items.map(({ json }) => decodeJob(json).retriedBy)).toEqual([idOf(70_000), undefined]);
  add(archive, endEvent(70_000, "succeeded", named("7")), { kind: "retired", job: 70_000 });
  await archive.prune({ endedBefore: 1_000 });
  expect(await numbers(archive, "7", odd)).toEqual([undefined, 3]);
});

test.each([
  ["SQLite", () => open()],
  ["memory", async () => new MemoryArchive()],
])(
  "in %s a reused id finds its new job with the call's key, and never the old one",
  async (_, make) => {
    await using archive: Archive = await make();
    add(archive, jobEvent(1, named("7")), endEvent(1, "failed", named("7")));
    const event = jobEvent(70_000, named("7"));
    const facts = { ...event.facts, own: '{"callKey":"k2","callerId":"7"}' };
    add(archive, { ...event, facts }, { kind: "idReused", job: 1, by: idOf(70_000) });
    expect(await archive.callerJobs([order("7")])).toMatchObject([
      { number: 70_000, callKey: "k2" },
    ]);
    add(archive, { kind: "deleted", job: 70_000 });
    expect(await numbers(archive, "7")).toEqual([undefined]);
    expect(decodeJob((await archive.job(1))[0]?.json ?? "").idReusedBy).toBe(idOf(70_000));
  },
);

test("after a start the filter has the stored ids, and then each that is added", async () => {
  const jobs = Array.from({ length: 2_100 }, (_, i) => jobEvent(i + 1, named(`old ${i}`)));
  {
    await using before = await open();
    add(before, ...jobs);
  }
  await using archive = await open();
  expect(archive.mayHave(order("new"))).toBe(true);
  await expect.poll(() => archive.mayHave(order("new"))).toBe(false);
  expect(jobs.every((_, i) => archive.mayHave(order(`old ${i}`)))).toBe(true);
  add(archive, jobEvent(3_000, named("new")));
  archive.skipTo(archive.added + 5);
  add(archive, endEvent(3_001, "succeeded", named("from the gap")));
  expect(["new", "from the gap"].map((id) => archive.mayHave(order(id)))).toEqual([true, true]);
  expect(await numbers(archive, "new", "from the gap")).toEqual([3_000, 3_001]);
});

test.each(["retried", "idReused"] as const)(
  "a job gets its id back if the event %s is taken back",
  async (kind) => {
    {
      await using before = await open();
      add(before, jobEvent(1, named("7")), endEvent(1, "failed", named("7")));
      add(before, jobEvent(2, named("7")), { kind, job: 1, by: idOf(2) });
    }
    await using archive = await open({ takeBack: { index: 1, wall: 10, nextJob: 2, jobs: [] } });
    expect(await numbers(archive, "7")).toEqual([1]);
    const terms = parseFilter("jobs", "!retried:true", 0);
    expect(await archive.jobCounts(terms)).toMatchObject({ failed: 1 });
  },
);

test("the later steps of a job are taken back, so that their numbers can be used again", async () => {
  {
    await using before = await open();
    add(before, jobEvent(1, named("7")), stepsEvent(1, 0, 1, "a"));
    add(before, stepsEvent(1, 0, 2, "lost"));
  }
  const jobs = [1, 1, 0]; // Job 1 has one task, and has not ended.
  await using archive = await open({ takeBack: { index: 1, wall: 10, nextJob: 2, jobs } });
  add(archive, stepsEvent(1, 0, 2, "b"));
  expect((await archive.steps(1, 0, 0)).map(({ name }) => name)).toEqual(["a", "b"]);
});

test("a job whose priority was changed is stored with the new one", async () => {
  await using archive = await open();
  add(archive, jobEvent(1, named("7")), endEvent(1, "failed", { ...named("7"), priority: 9 }));
  expect((await archive.job(1)).map(({ json }) => decodeJob(json).priority)).toEqual([9]);
  add(archive, { kind: "retired", job: 1 });
  await archive.prune({ endedBefore: 1_000 });
  expect((await archive.usage()).bytes).toBe(0);
});
