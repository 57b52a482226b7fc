// A master with subscribers to the topic "paid", and ways to look at their jobs.

import { manifestOf, type TaskSketch } from "../../../core/apps/apps.fixture.ts";
import { dropCallerId } from "../../../core/ids/caller-ids.ts";
import type { Job } from "../../../core/state.ts";
import type { Problem } from "../../../protocol/errors.ts";
import { propose } from "../../deciding/loop/propose.ts";
import type { ApiWorld, Asked } from "../api-world.fixture.ts";

export const subscriber = (name: string, more: object = {}): TaskSketch => ({
  name,
  subscribe: "paid",
  ...more,
});

let versions = 0;

/** Replaces the version that the app's only worker runs. It has no room for a job, so all jobs wait. */
export function deploy(world: ApiWorld, tasks: readonly TaskSketch[], app = "shop") {
  return world.register(`${app}-1`, { cpu: 1 }, manifestOf(tasks, `v${++versions}`, app));
}

export async function stopWorker(world: ApiWorld, worker: number): Promise<void> {
  const incarnation = world.master.loop.peek(
    ({ workers }) => workers.get(worker)?.info.incarnation,
  );
  const how = { reason: "it said goodbye", gone: true, silent: false, started: [] };
  await propose(world.master, {
    kind: "loseWorker",
    worker,
    incarnation: incarnation ?? "",
    ...how,
  });
}

/** Returns "created", "duplicate", or the code and the text of the refusal. */
export async function publish(world: ApiWorld, message: object = {}, asked?: Asked) {
  const jobs = [{ topic: "paid", id: "7", ...message }];
  const { json } = await world.post("/v1/enqueue", { jobs }, asked);
  const [item] = (json["items"] ?? []) as { created?: boolean; problem?: Problem }[];
  const problem = item ? item.problem : (json as unknown as Problem);
  if (problem) return `${problem.code}: ${problem.detail}`;
  return item?.created ? "created" : "duplicate";
}

export function unsubscribe(world: ApiWorld, task: string, asked?: Asked) {
  return world.call("DELETE", `/v1/subscriptions/paid/${task}`, asked);
}

export function jobsIn({ master }: ApiWorld): Job[] {
  return master.loop.peek(({ jobs }) => [...jobs.values()]);
}

export function tasksIn(world: ApiWorld): string[] {
  return jobsIn(world).map(({ spec }) => spec.task);
}

/** Cancels all jobs, and leaves them only in the archive. */
export async function archiveAll(world: ApiWorld): Promise<void> {
  for (const job of jobsIn(world)) {
    await world.post(`/v1/jobs/${job.id}/cancel`);
    world.master.loop.peek((state) => dropCallerId(state, job));
    world.retire(job.id);
  }
}
