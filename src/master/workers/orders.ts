// Pure functions that turn `start` effects into messages for a worker.

import { workLevel } from "../../core/masters/feature-level.ts";
import { labelsOf } from "../../core/jobs/kinds.ts";
import { partOf } from "../../core/tasks.ts";
import type { Job, State } from "../../core/state.ts";
import { present } from "../../core/invariants.ts";
import { limits } from "../../protocol/limits.ts";
import type { JobDescriptor, MasterStart, StartRange } from "../../protocol/messages.ts";
import { roundOf } from "./rounds.ts";
import type { Code, Serves } from "../../protocol/model.ts";

export interface AssignedRange {
  readonly job: number;
  readonly first: number;
  readonly count: number;
  readonly attempt: number;
  readonly fence: number;
}

/** Opens the value of a service's variable. Returns undefined if the cluster's token has changed. */
export type Unseal = (name: string, sealed: string) => string | undefined;

/** A check that fails asks for each host, so it must not have many. */
const hostsMax = 3;

const cannotOpen: Unseal = () => undefined;

export function describeJob(job: Job, unseal = cannotOpen): JobDescriptor {
  const { spec } = job;
  return {
    number: job.number,
    id: job.id,
    task: spec.task,
    code: spec.scheduled ? withScheduled(spec.code, spec.scheduled.wall) : spec.code,
    needs: spec.needs,
    timeouts: spec.timeouts,
    killGraceMs: limits.killGraceMs,
    labels: labelsOf(job),
    attemptsMax: spec.retry.attempts,
    finalErrors: spec.retry.finalErrors,
    ...(spec.traceparent === undefined ? {} : { traceparent: spec.traceparent }),
    ...(spec.scratch && { scratch: true }),
    ...(spec.serves && opened(spec.serves, unseal)),
  };
}

/** The variable travels as part of the job's own, so workers of any version set it. */
export function withScheduled(code: Code, wall: number): Code {
  if (code.kind !== "command") return code;
  return { ...code, env: { ...code.env, SKEIN_SCHEDULED: new Date(wall).toISOString() } };
}

function opened(serves: Serves, unseal: Unseal): Pick<JobDescriptor, "serves" | "unopened"> {
  const values: [string, string][] = [];
  const unopened: string[] = [];
  for (const [name, sealed] of Object.entries(serves.env)) {
    const value = unseal(name, sealed);
    if (value === undefined) unopened.push(name);
    else values.push([name, value]);
  }
  const env = Object.fromEntries(values);
  return { serves: { ...serves, env }, ...(unopened.length > 0 && { unopened }) };
}

/**
 * Builds the start messages for one worker, in order, each with up to about 1 MiB of inputs. Every message
 * describes the jobs that it names, so neither side depends on what the other remembers.
 */
export function startMessages(
  state: State,
  starts: readonly AssignedRange[],
  unseal?: Unseal,
  clusterToken = "",
): MasterStart[] {
  const messages: MasterStart[] = [];
  let jobs: JobDescriptor[] = [];
  let ranges: StartRange[] = [];
  let bytes = 0;
  const told = new Set<number>();
  const passes = state.featureLevel >= workLevel && { passes: true };
  const flush = () => {
    if (ranges.length > 0) messages.push({ kind: "start", term: state.term, jobs, ranges });
    jobs = [];
    ranges = [];
    bytes = 0;
    told.clear();
  };
  for (const start of starts) {
    const job = state.jobs.get(start.job);
    if (!job) continue;
    const round = job.gang && roundOf(clusterToken, job, start.attempt);
    for (const range of rangesOf(job, start)) {
      if (!told.has(job.number)) {
        jobs.push(Object.assign(describeJob(job, unseal), passes, hostsOf(state, job)));
      }
      told.add(job.number);
      ranges.push(round ? { ...range, round } : range);
      bytes += range.inputs.length + (round ? round.hosts.join().length : 0);
      if (bytes > limits.batchBytesMax) flush();
    }
  }
  flush();
  return messages;
}

/** Routes belong to the service and not to a version, so a replica knows those of the time of its start. */
function hostsOf({ services }: State, { spec }: Job): Pick<JobDescriptor, "hosts"> {
  const routes = spec.serves && services.get(spec.serves.service)?.record.routes;
  const hosts = [...new Set(routes?.map(({ host }) => host))].filter((host) => host !== "");
  return hosts.length > 0 ? { hosts: hosts.slice(0, hostsMax) } : {};
}

/** Splits a start at part boundaries, and attaches the inputs to each range. */
function rangesOf(job: Job, start: AssignedRange): StartRange[] {
  const ranges: StartRange[] = [];
  const over = start.first + start.count;
  let first = start.first;
  while (first < over) {
    const part = present(partOf(job, first), `part of ${job.id}/${first}`);
    const end = Math.min(over, part.first + part.count);
    const offsets = present(part.offsets, `inputs of ${job.id}/${first}`);
    const from = offsets[first - part.first] ?? 0;
    const to = offsets[end - part.first] ?? 0;
    const inputs = present(part.bytes, `inputs of ${job.id}/${first}`).subarray(from, to);
    ranges.push({
      job: job.number,
      first,
      count: end - first,
      attempt: start.attempt,
      fence: start.fence,
      inputs,
    });
    first = end;
  }
  return ranges;
}
