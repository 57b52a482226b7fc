// A cluster for the tests of hosted workers.

import type { GivenOptions, Manifest } from "../../protocol/model/apps.ts";
import type { Hosted, WorkerInfo } from "../../protocol/model/workers.ts";
import { appWorker, enqueue, manifestOf } from "../apps/apps.fixture.ts";
import type { Job } from "../state.ts";
import { StepCluster } from "../steps/steps.fixture.ts";

export const shop = manifestOf([
  { name: "send", queue: "mail" },
  { name: "digest", queue: "mail" },
  "resize",
]);

export function hostedInfo(limits: Partial<Hosted> = {}) {
  const hosted = { queues: {}, tasks: {}, ...limits };
  return { amounts: {}, hosted } satisfies Partial<WorkerInfo>;
}

export class HostedCluster extends StepCluster {
  #starts = 0;

  /** Starts an application under a new id. With `id`, it may be the same process that registers again. */
  host(limits?: Partial<Hosted>, manifest: Manifest = shop, id = `shop-${++this.#starts}`): number {
    return appWorker(this, id, manifest, hostedInfo(limits));
  }

  /** Enqueues this many jobs of one task each. */
  enqueue(task: string, count = 1, given: GivenOptions = {}): Job[] {
    return Array.from({ length: count }, () => enqueue(this, task, given));
  }

  /** The letters of all these jobs' tasks. */
  all(jobs: readonly Job[]): string {
    return jobs.map((job) => this.letters(job)).join("");
  }
}
