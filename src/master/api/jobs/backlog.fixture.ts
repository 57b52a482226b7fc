// A backlog with every sort of job that can be packed, for tests that compare packed jobs with objects.

import { expect } from "vitest";
import { manifestOf } from "../../../core/apps/apps.fixture.ts";
import { attemptOf } from "../../../core/columns.ts";
import { packPages } from "../../../core/packing/pack.ts";
import type { State } from "../../../core/state.ts";
import { stepsOf } from "../../../core/steps/steps.ts";
import { endReasons, stepsLabel } from "../../../protocol/model.ts";
import { encodeOutcomes } from "../../../protocol/outcome-block.ts";
import { propose } from "../../deciding/loop/propose.ts";
import type { ApiWorld } from "../api-world.fixture.ts";
import { submitAs } from "../tokens/holders.fixture.ts";
import { fail, running, w1 } from "./flow-world.fixture.ts";

export function stateOf({ master }: ApiWorld): State {
  return master.loop.peek((state) => state);
}

export function packAll(state: State): void {
  for (const { number } of state.jobs.unpacked()) state.jobs.markDue(number);
  packPages(state, Infinity, () => true);
}

/** Returns the id of one job of each sort. The only worker has one slot, which `parent` occupies in the end. */
export async function variedBacklog(world: ApiWorld) {
  const labels = { [stepsLabel.name]: stepsLabel.value };
  await world.register("w1", { cpu: 1_000, memory: 1e9 }, manifestOf(["order"]), labels);
  const submit = (spec: object = {}, input: unknown = 1) => world.submit([input], {}, spec);
  const retrying = await submit({ retry: { attempts: 3, backoffMs: 60_000 }, tenant: "t0" });
  await fail(world, retrying);
  const failed = await submit({ retry: { attempts: 1 } });
  await fail(world, failed);
  const [suspended, woken] = [await suspendedJob(world), await suspendedJob(world)];
  const ordered = { concurrency: { key: "account", limit: 1, hold: true } };
  const parent = await submit(ordered);
  const pass = await running(world, parent);
  const sent = await world.post(`/v1/jobs/${woken}/events/paid`, {});
  expect(sent.status, sent.text).toBeLessThan(300);
  const ids = {
    retrying,
    failed,
    suspended,
    woken,
    parent,
    child: await submitAs(world, pass),
    retry: (await world.post(`/v1/jobs/${failed}/retry`, {})).json["id"] as string,
    blocked: await submit(ordered),
    behindFullKey: await submit({ concurrency: { key: "account", limit: 1 } }),
    unique: await submit({ unique: "sync" }),
    delayed: await submit({ delayMs: 86_400_000 }),
    large: await submit({}, "x".repeat(10_000)),
    urgent: await submit({ priority: 5 }),
    elsewhere: await submit({ queue: "mail" }),
    map: await world.submit([1, 2, 3]),
  };
  for (let i = 0; i < 12; i++) {
    const concurrency = i % 3 === 0 ? { key: `k${i % 2}`, limit: 1 } : undefined;
    await submit({ tenant: `t${i % 4}`, concurrency, labels: { shop: i % 5 ? "rome" : "bern" } });
  }
  return { ...ids, last: await submit({ concurrency: { key: "k0", limit: 1 }, tenant: "t0" }) };
}

async function suspendedJob(world: ApiWorld): Promise<string> {
  const id = await world.submit([null], {}, { task: "order", code: { kind: "app" } });
  const add = [{ type: "wait", name: "paid", ms: 86_400_000, call: { code: "c", after: 0 } }];
  const body = { after: 0, request: 1, add, version: 2 };
  const recorded = await world.post("/v1/attempt/steps", body, await running(world, id));
  expect(recorded.status, recorded.text).toBe(200);
  const { jobs, jobNumbers, workers } = stateOf(world);
  const job = jobs.get(jobNumbers.get(id) ?? 0);
  const worker = workers.get(w1);
  if (!job || !worker) throw new Error("the job is not running");
  const own = { task: 0, attempt: attemptOf(job.tasks, 0) };
  // The next attempt of a short task would be sent ahead.
  const end = {
    code: endReasons.suspended.code,
    micros: 9e6,
    logBytes: 0,
    value: new Uint8Array(),
  };
  const suspensions = [{ ...own, seen: stepsOf(job, 0)?.count ?? 0, isProvisional: false }];
  await propose(world.master, {
    kind: "report",
    worker: w1,
    incarnation: worker.info.incarnation,
    n: worker.reports + 1,
    blocks: [{ job: job.number, bytes: encodeOutcomes([{ ...own, ...end }]), suspensions }],
    returned: [],
  });
  return id;
}
