// Steps that the API tests of flows share. The worker w1 is simulated by requests to the loop.

import { expect } from "vitest";
import { endReasons } from "../../../protocol/model.ts";
import { jobSchema, type JobView } from "../../../protocol/views.ts";
import type { ApiWorld } from "../api-world.fixture.ts";
import { taskTokenOf, type Holder } from "../tokens/holders.fixture.ts";

/** The number of w1, which is the first worker to register. */
export const w1 = 1;

export async function viewOf(world: ApiWorld, job: string): Promise<JobView> {
  return jobSchema.parse((await world.get(`/v1/jobs/${job}`)).json);
}

export async function listed(world: ApiWorld, path: string, filter: string) {
  const { json, text } = await world.get(`${path}?filter=${encodeURIComponent(filter)}`);
  expect(json["items"], text).toHaveLength(Number(json["total"]));
  return json["items"] as Record<string, unknown>[];
}

export async function jobsThat(world: ApiWorld, filter: string): Promise<unknown[]> {
  return (await listed(world, "/v1/jobs", filter)).map(({ id }) => id);
}

/** Waits until w1 has the attempt, and returns its task token. */
export async function running(world: ApiWorld, id: string, task = 0, attempt = 1): Promise<Holder> {
  await expect
    .poll(() => world.assigned(w1, id))
    .toContainEqual(expect.objectContaining({ task, attempt }));
  return taskTokenOf({ job: (await viewOf(world, id)).number, task, attempt });
}

export async function fail(world: ApiWorld, job: string, task = 0, attempt = 1): Promise<void> {
  await running(world, job, task, attempt);
  const value = Buffer.from(JSON.stringify({ name: "Error", message: `no luck ${attempt}` }));
  await world.report(w1, job, [{ task, attempt, code: endReasons.error.code, value }]);
}

export async function succeed(world: ApiWorld, job: string, task = 0, attempt = 1): Promise<void> {
  await running(world, job, task, attempt);
  await world.report(w1, job, [{ task, attempt, value: Buffer.from("1") }]);
}
