// Compares the change of a part with the changes of its jobs one at a time, on two masters with the same history.

import { setImmediate } from "node:timers/promises";
import { describe, expect, onTestFinished, test, vi } from "vitest";
import { limits } from "../../../protocol/limits.ts";
import { endReasons } from "../../../protocol/model.ts";
import { bulkSchema, type BulkItem } from "../../../protocol/routes/bulk-view.ts";
import { jobSchema } from "../../../protocol/views.ts";
import { deletedJobs } from "../../lineage/deleted-jobs.ts";
import { changeAll, partJobs } from "./bulk.ts";
import { fail, running, succeed, viewOf, w1 } from "./flow-world.fixture.ts";
import {
  cancel,
  childOf,
  failed,
  failWith,
  invoke,
  openWorld,
  retry,
  submit,
  thrown,
  tryRetry,
  undone,
  undoOf,
  value,
  world,
} from "./retrying/retry-world.fixture.ts";
import { specOfRow } from "./view.ts";

async function enqueue(task: string, options = {}): Promise<string> {
  const { json, text } = await world.post("/v1/enqueue", { jobs: [{ task, ...options }] });
  const [item] = json["items"] as { jobId?: string }[];
  if (!item?.jobId) throw new Error(text);
  return item.jobId;
}

const ordered = { concurrency: { key: "account", limit: 1, hold: true } };

/** Each leaves jobs that one of the checks is about. */
const stories: (() => Promise<unknown>)[] = [
  async () => failed(await enqueue("post", { id: "plain", tenant: "acme", input: "a" })),
  async () =>
    failed(await submit("post", [null], { concurrency: { key: "k", limit: 1, hold: true } })),
  async () => {
    const id = await enqueue("post");
    await running(world, id);
    await world.post(`/v1/jobs/${id}/tasks/0/mark`, { state: "failed" });
    await world.report(w1, id, [{ task: 0, attempt: 1, code: endReasons.cancelled.code }]);
  },
  async () => {
    const upstream = await enqueue("post");
    await succeed(world, upstream);
    await failed(await submit("post", [null], { after: [{ job: upstream, mode: "all" }] }));
  },
  async () => succeed(world, await enqueue("post", { id: "done" })),
  async () => failed(await enqueue("post"), value("draft")),
  async () => failed((await retry(await failed(await enqueue("post", { id: "twice" })))).id),
  async () => succeed(world, (await retry(await failed(await enqueue("post")))).id),
  async () => cancel(await enqueue("post")),
  async () => world.post(`/v1/jobs/${await failed(await enqueue("post"))}/cancel`, {}),
  async () => undone(await enqueue("ship"), value("label")),
  async () => fail(world, await undoOf(await failed(await enqueue("ship")))),
  async () => undoOf(await failed(await enqueue("ship"))),
  () => enqueue("post", { id: "delayed", delay: "1d" }),
  async () => {
    await failed(await enqueue("post", { id: "reused" }));
    await failed(await enqueue("post", { id: "reused", reuseId: true }));
  },
  async () => {
    for (let run = 0; run < 2; run++) await failed(await submit("post", [null], { unique: "one" }));
  },
  async () => {
    await cancel(await submit("post", [null], ordered));
    for (let run = 0; run < 2; run++) await failed(await submit("post", [null], ordered));
  },
  async () => {
    const parent = await enqueue("campaign");
    await failed(await invoke(parent, "post", "child"));
    await failed(parent);
  },
  async () => {
    const parent = await enqueue("campaign");
    await failed(await childOf(parent, "post", "submitted"));
    await succeed(world, parent);
  },
  async () => {
    const id = await enqueue("post");
    await failed(id, thrown());
  },
  async () => {
    const parent = await enqueue("campaign");
    await cancel(await invoke(parent, "post", "child"));
    await failWith(parent, { message: "no", endedBy: "child" });
  },
  async () => {
    const id = await submit("post", [null, null]);
    await succeed(world, id, 0);
    await fail(world, id, 1);
  },
];

async function allJobs() {
  const { json } = await world.get("/v1/jobs?limit=500&sort=created");
  return (json["items"] as unknown[]).map((job) => jobSchema.parse(job));
}

async function send(verb: string, body: object) {
  const { json, text, status } = await world.post(`/v1/jobs:${verb}`, body);
  expect(status, text).toBe(200);
  return bulkSchema.parse(json);
}

/** Ids are random, so the outcome has the jobs' numbers in their place. */
async function outcomeOf(change: () => Promise<readonly BulkItem[]>) {
  await using _world = await openWorld();
  for (const story of stories) await story();
  await world.call("PATCH", "/v1/queues/default", { body: '{"paused":true}' });
  const before = await allJobs();
  const items = await change();
  const after = await allJobs();
  const jobs = [];
  for (const { id, number, state, retriedBy, callerId, cancelledAfterFailure } of after) {
    const spec = (await world.archive.jobRows([number])).map(specOfRow);
    const input = Buffer.from((await world.archive.inputs(number, 0, 9)).bytes).toString();
    const isCancelled = Boolean(cancelledAfterFailure);
    const made = number > before.length && { spec, input };
    jobs.push({ id, state, retriedBy, callerId, isCancelled, made });
  }
  // What the resends of the deleted jobs' enqueues would find.
  const notes = before.map(({ task, callerId: id = "" }) =>
    world.master.loop.peek((state) => deletedJobs(state, { task, id })),
  );
  let text = JSON.stringify({ items, jobs: [...jobs, ...notes] });
  for (const { id, number } of [...before, ...after])
    text = text.replaceAll(id, `#${number}`).replaceAll(id.slice(0, 8), `#${number}`);
  return JSON.parse(text) as { items: BulkItem[]; jobs: unknown[] };
}

async function inParts(verb: string, body: object, limit: number): Promise<BulkItem[]> {
  const items: BulkItem[] = [];
  for (let { upTo, after } = await send(verb, { ...body, dryRun: true, limit: 1 }); upTo;) {
    const part = await send(verb, { ...body, upTo, after, limit });
    items.push(...part.items);
    ({ next: upTo, after } = part);
  }
  return items;
}

describe.each([
  ["in the state", limits.finishedJobsMax],
  ["retired", 0],
])("a part whose jobs are %s", (_where, finishedJobsMax) => {
  const compare = async (verb: string, body: object) => {
    const usual = limits.finishedJobsMax;
    onTestFinished(() => void Object.assign(limits, { finishedJobsMax: usual }));
    Object.assign(limits, { finishedJobsMax });
    const together = await outcomeOf(() => inParts(verb, body, 1_000));
    const alone = await outcomeOf(() => {
      // Every job then gets all checks.
      vi.spyOn(world.archive, "isPlainFailure").mockResolvedValue(false);
      return inParts(verb, body, 1);
    });
    expect(together.items.filter(({ ok }) => ok).length).toBeGreaterThan(2);
    expect(together.jobs).toEqual(alone.jobs);
    return { together: together.items, alone: alone.items };
  };

  test.each([{}, { restartUndone: true }, { fromStart: true }, { dryRun: true }])(
    "is retried as its jobs are one at a time, with %j",
    async (choices) => {
      const { together, alone } = await compare("retry", {
        filter: "state:failed,cancelled",
        ...choices,
      });
      expect(together.filter(({ ok }) => !ok).length).toBeGreaterThan(5);
      expect(together).toEqual(alone);
    },
  );

  test.each(["state:failed", "state:succeeded,cancelled", "task:post,campaign,ship"])(
    "leaves the same jobs as a deletion of %s one at a time",
    (filter) => compare("delete", { filter }),
  );

  test("is cancelled as its jobs are one at a time", async () => {
    const { together, alone } = await compare("cancel", { filter: "state:failed,unfinished" });
    expect(together).toEqual(alone);
  });
});

test("a bulk retry takes only jobs that a retry of their own takes, with the same warnings", async () => {
  const { items } = await outcomeOf(async () => {
    const plan = await send("retry", { filter: "state:failed,cancelled", dryRun: true });
    const taken = plan.items.filter(({ ok, undos }) => ok && !undos);
    for (const { id, warnings } of taken) {
      const own = jobSchema.parse(await tryRetry(id, { dryRun: true }));
      expect([own.id, own.warnings]).toEqual([(await viewOf(world, id)).id, warnings]);
    }
    return taken;
  });
  expect(items.length).toBeGreaterThan(5);
});

test("a bulk change that has failed unexpectedly leaves nothing running, and begins no further job", async () => {
  const jobs = Array.from({ length: 3 * partJobs }, (_, n) => ({ id: String(n) }));
  let changed = 0;
  const change = async ({ id }: { id: string }) => {
    if (id === "0") throw new Error("The disk has failed.");
    await setImmediate();
    return { number: ++changed };
  };
  await expect(changeAll(jobs, change)).rejects.toThrow("The disk has failed.");
  expect(changed).toBe(partJobs - 1);
});
