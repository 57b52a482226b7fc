// Lists for a job with more tasks than one request scans. The matches come after a million succeeded tasks.

import { afterAll, beforeAll, expect, test } from "vitest";
import { endTask } from "../../../core/tasks.ts";
import { endReasons, taskState } from "../../../protocol/model.ts";
import { ApiWorld, settled } from "../api-world.fixture.ts";

const many = 1_000_000;
let world: ApiWorld;
let job: string;
let assigned: number[];
let ready: number[];
beforeAll(async () => {
  world = await ApiWorld.open();
  job = await world.submit(Array.from({ length: many + 20 }, () => 0));
  world.master.loop.peek((state) => {
    const found = state.jobs.get(state.jobNumbers.get(job) ?? 0);
    if (!found) throw new Error("the job is in the state");
    const end = { state: taskState.succeeded, reason: 0, attemptOver: true } as const;
    for (let task = 0; task < many; task++) endTask(state, found, task, end);
  });
  const worker = await world.register("w1", { cpu: 4_000 });
  await settled();
  await world.report(worker, job, [{ task: many, code: endReasons.finalError.code }]);
  await settled();
  assigned = world.assigned(worker, job).map(({ task }) => task - many);
  ready = Array.from({ length: 19 }, (_, i) => i + 1).filter((task) => !assigned.includes(task));
}, 60_000);
afterAll(async () => {
  await world[Symbol.asyncDispose]();
});

async function tasksOf(path: string, filter?: string) {
  const query = new URLSearchParams(filter === undefined ? {} : { filter }).toString();
  const { json } = await world.get(`${path}?${query}`);
  const tasks = (json["items"] as { task: number }[]).map(({ task }) => task - many);
  return { tasks, total: json["total"], next: json["nextCursor"], partial: json["partial"] };
}

test("attempts under way are shown, wherever in the job their tasks stand", async () => {
  const { tasks } = await tasksOf(`/v1/jobs/${job}/attempts`, "state:assigned");
  expect(tasks).toEqual(assigned);
  expect(tasks).toContain(1);
});

test.each([
  ["state:assigned", () => assigned],
  ["state:failed", () => [0]],
  ["state:failed,ready", () => [0, ...ready]],
  ["reason:final_error", () => [0]],
])("tasks are found by %s on the first page, with their total", async (filter, expected) => {
  const tasks = expected();
  const found = await tasksOf(`/v1/jobs/${job}/tasks`, filter);
  expect(found).toEqual({ tasks, total: tasks.length, next: null, partial: undefined });
});

test.each([
  ["state:ready", () => ready],
  ["worker:w1", () => assigned],
])("tasks of all jobs are found by %s", async (filter, expected) => {
  const tasks = expected();
  const found = await tasksOf("/v1/tasks", filter);
  expect(found).toMatchObject({ tasks, total: tasks.length, next: null });
});
