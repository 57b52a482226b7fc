// The events of jobs for tests of the archive.

import type { EndState, JobSpec, Labels } from "../../../protocol/model.ts";
import type { JobAdded, JobEnded } from "./archive.ts";
import type { JobFacts } from "./job-json.ts";

export interface TestJob {
  readonly id?: string;
  readonly queue?: string;
  readonly task?: string;
  readonly by?: string;
  readonly app?: string;
  readonly priority?: number;
  readonly labels?: Labels;
  readonly own?: Partial<
    Pick<JobSpec, "unique" | "tenant" | "scheduled" | "retryOf" | "releases"> & {
      readonly childOf: object;
      readonly callerId: string;
    }
  >;
  readonly created?: number;
  readonly tasks?: number;
  readonly failed?: number;
  readonly audited?: boolean;
}

export function jobEvent(job: number, more: TestJob = {}): JobAdded {
  const { audited = false } = more;
  return { kind: "job", job, facts: factsOf(job, "waiting", more), audited };
}

/** `more` must name the same kind and own fields as at the job's creation. */
export function endEvent(job: number, state: EndState, more: TestJob = {}): JobEnded {
  return { kind: "jobEnded", job, state, facts: factsOf(job, state, more) };
}

function factsOf(number: number, state: string, job: TestJob): JobFacts {
  const { queue = "film", task = "cut", by = "token", priority = 0, tasks = 1, failed = 0 } = job;
  const code = job.app ? { kind: "app", app: job.app } : { kind: "command", argv: ["ä"] };
  return {
    id: job.id ?? number.toString(16).padStart(16, "0"),
    spec: JSON.stringify({ task, code, queue, priority, by, after: [] }),
    own: JSON.stringify(job.own ?? {}),
    labels: JSON.stringify(job.labels ?? {}),
    created: job.created ?? 1_000,
    ...(job.own?.callerId && { caller: { task, id: job.own.callerId } }),
    progress: JSON.stringify([state, tasks, 0, 0, 0, 0, 0, 0, failed, 0, 0, 0, 0, null, null]),
  };
}
