// What the tests of retries share. They play the worker w1, and the task "ship" has an undo.

import { afterEach, beforeEach, expect } from "vitest";
import { manifestOf } from "../../../../core/apps/apps.fixture.ts";
import { endReasons, stepsLabel } from "../../../../protocol/model.ts";
import { outsideSteps, stepLabel, type StepAsk } from "../../../../protocol/model/steps.ts";
import { bulkSchema } from "../../../../protocol/routes/bulk-view.ts";
import { jobSchema } from "../../../../protocol/views.ts";
import { ApiWorld } from "../../api-world.fixture.ts";
import { fail, running, succeed, viewOf, w1 } from "../flow-world.fixture.ts";

export let world: ApiWorld;

/** Gives each test of the calling file a new `world`. */
export function useWorld(): void {
  beforeEach(async () => void (await openWorld()));
  afterEach(() => world[Symbol.asyncDispose]());
}

/** Replaces `world`. */
export async function openWorld(): Promise<ApiWorld> {
  world = await ApiWorld.open();
  const manifest = manifestOf(["campaign", "post", "ship"]);
  const tasks = manifest.tasks.map((task) => ({ ...task, undo: task.name === "ship" }));
  const labels = { [stepsLabel.name]: stepsLabel.value };
  await world.register("w1", { cpu: 64_000, memory: 1e9 }, { ...manifest, tasks }, labels);
  return world;
}

export const code = { kind: "app" };
export const call = { code: "c", after: 0 };
export const start: StepAsk = { type: "started", name: "publish", value: "", call };
export const withdrawal: StepAsk = { type: "withdrawn", name: "publish", value: "", call };
export const value = (name: string): StepAsk => ({ type: "value", name, value: "1", call });
export const thrown = (fields = {}): StepAsk => {
  const error = JSON.stringify({ name: "Error", message: "no", fields });
  return { type: "exhausted", name: "publish", value: error, call };
};
let requests = 0;

export const submit = (task: string, inputs = [null], more = {}) =>
  world.submit(inputs, {}, { task, code, ...more });
export const tryRetry = async (id: string, body = {}) =>
  (await world.post(`/v1/jobs/${id}/retry`, body)).json;
export const retry = async (id: string, body = {}) => jobSchema.parse(await tryRetry(id, body));

export async function retryInBulk(id: string, body = {}) {
  const { json } = await world.post("/v1/jobs:retry", { ids: [id], ...body });
  return bulkSchema.parse(json).items[0];
}

export async function asAttempt(id: string, path: string, body: object, attempt = 1) {
  const { json, text, status } = await world.post(path, body, await running(world, id, 0, attempt));
  expect(status, text).toBeLessThan(300);
  return json;
}

export const record = (id: string, ...add: StepAsk[]) =>
  asAttempt(id, "/v1/attempt/steps", { after: 0, request: ++requests, add, version: 2 });

export async function recordsOf(id: string): Promise<string> {
  const records = await world.master.archive.steps((await viewOf(world, id)).number, 0, 0);
  return records.map(({ type, name }) => `${type} ${name}`).join(", ");
}

export async function childOf(
  parent: string,
  task: string,
  how: string,
  attempt = 1,
): Promise<string> {
  const spec = { task, code, labels: how === "invoked" ? { [stepLabel]: "child" } : {} };
  const path = `/v1/jobs?step=${outsideSteps}`;
  return String((await asAttempt(parent, path, { spec, inputs: [null] }, attempt))["id"]);
}

/** Unlike `childOf`, it also records the call in the parent. */
export async function invoke(parent: string, task: string, step: string): Promise<string> {
  const spec = { task, code, labels: { [stepLabel]: step } };
  const id = String((await asAttempt(parent, "/v1/jobs", { spec, inputs: [null] }))["id"]);
  await record(parent, { type: "child", name: step, value: id, call });
  return id;
}

export async function failed(id: string, ...add: StepAsk[]): Promise<string> {
  if (add.length > 0) await record(id, ...add);
  await fail(world, id);
  return id;
}

export async function undoOf(id: string): Promise<string> {
  const find = async () => (await viewOf(world, id)).undos?.items[0]?.job ?? "";
  await expect.poll(find).not.toBe("");
  return find();
}

export async function undone(id: string, ...add: StepAsk[]): Promise<string> {
  await succeed(world, await undoOf(await failed(id, ...add)));
  return id;
}

export async function failWith(id: string, error: object): Promise<void> {
  const end = { code: endReasons.error.code, value: Buffer.from(JSON.stringify(error)) };
  await world.report(w1, id, [{ task: 0, attempt: 1, ...end }]);
}

/** A retry waits until the worker has stopped the attempt. */
export async function cancel(id: string): Promise<string> {
  await running(world, id);
  await world.post(`/v1/jobs/${id}/cancel`, {});
  await world.report(w1, id, [{ task: 0, attempt: 1, code: endReasons.cancelled.code }]);
  return id;
}

export const refusalOf = (text: string) => ({ ok: false, message: expect.stringContaining(text) });
export const riskOf = (text: string) => ({
  needsForce: true,
  detail: expect.stringContaining(text),
});
export const warningOf = (text: string) => ({
  warnings: expect.arrayContaining([expect.stringContaining(text)]),
});
