// Manifests, workers with apps and named jobs for tests.

import type { GivenOptions, Manifest, ManifestTask } from "../../protocol/model/apps.ts";
import type { WorkerInfo } from "../../protocol/model/workers.ts";
import { plainSpec, type Cluster, type Submitted } from "../cluster.fixture.ts";
import type { Job } from "../state.ts";
import { namedSpec } from "./named-spec.ts";

/** A name alone has the defaults, in the queue "default". */
export type TaskSketch = string | (Partial<ManifestTask> & Pick<ManifestTask, "name">);

export function manifestOf(tasks: readonly TaskSketch[], version = "v1", app = "shop"): Manifest {
  const { priority, needs, timeouts, retry, onFailure, concurrency, fenced } = plainSpec;
  const usual = {
    queue: "default",
    priority,
    needs,
    timeouts,
    retry,
    onFailure,
    concurrency,
    fenced,
  };
  const whole = tasks.map((task) => ({
    ...usual,
    ...(typeof task === "string" ? { name: task } : task),
  }));
  return { app, version, tasks: whole };
}

/** Registers a worker that runs this app, and returns its number. The cluster gets this level. */
export function appWorker(
  cluster: Cluster,
  id: string,
  manifest: Manifest,
  more: Partial<WorkerInfo> = {},
): number {
  const answer = cluster.register({ id, protocol: 5, ...more }, { manifest });
  if (!answer.ok) throw new Error(answer.message);
  return answer.worker;
}

/** Submits a job by its task's name. */
export function enqueue(
  cluster: Cluster,
  task: string,
  given: GivenOptions = {},
  more: Omit<Submitted, "spec"> = {},
): Job {
  const named = namedSpec(cluster.state, task, given, "test");
  if (!named.ok) throw new Error(named.message);
  return cluster.submit({ ...more, spec: named.spec });
}
