// Explains why a map starts later, or runs fewer tasks, than its user expects.

import type { Client } from "../../client/index.ts";
import { delay } from "../../lib/abort.ts";
import { resumeLabel } from "../../protocol/compute/resume.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { isTerm, labelPrefix } from "../../protocol/filter-fields.ts";
import { parseCores } from "../../protocol/units/sizes.ts";
import { count, plural, shortId } from "../../text/format.ts";
import type { Cli } from "../invocation/cli.ts";
import { take } from "../invocation/lists.ts";
import { cpuShare } from "../invocation/parallel-flags.ts";
import { needsOf } from "./job-options.ts";
import { labelOf, type SubmitFlags } from "./map-submit.ts";
import type { MapWork } from "./map-work.ts";

interface SubmittedMap extends Pick<MapWork, "skein" | "task"> {
  readonly id: string;
  readonly flags: SubmitFlags;
}

const timeoutMs = 5_000;
const workersMax = 10_000;
const resubmitMs = 500;

/** Repeats a submit that the leader refuses only because the tasks of the same map are still being stopped. */
export function awaitingStops(client: Client, cli: Cli): Client {
  const submit: Client["submit"] = async (body, options) => {
    const { spec } = "head" in body ? body.head : body;
    const isGuarded = "labels" in spec && resumeLabel in (spec.labels ?? {}) && !spec.unique;
    const signal = options?.signal;
    for (let tries = 0; ; tries++) {
      try {
        return await client.submit(body, options);
      } catch (error) {
        const job = error instanceof SkeinError && error.code === "conflict" && error.details.job;
        if (!isGuarded || !job) throw error;
        const { reason, ended } = await client.job(job, { signal });
        if (reason === null && ended === null) throw error;
        if (tries === 0) cli.say(`Waiting for the tasks of job ${shortId(job)} to stop.`);
        await delay(resubmitMs, signal);
      }
    }
  };
  return { ...client, submit };
}

export async function sayMapNotices(map: SubmittedMap, cli: Cli, stop: AbortSignal): Promise<void> {
  const signal = AbortSignal.any([stop, AbortSignal.timeout(timeoutMs)]);
  // The job was submitted, so a failure of these extra reads is not an error.
  await Promise.allSettled([sayCpuLimit(map, cli, signal), sayEarlierJob(map, cli, signal)]);
}

async function sayCpuLimit(map: SubmittedMap, cli: Cli, signal: AbortSignal): Promise<void> {
  const {
    skein: { client },
    task,
    flags,
  } = map;
  // Tasks that share a slot also share its CPUs.
  if (flags.jobs === undefined || (flags.perSlot ?? task.policy.perSlot ?? 1) > 1) return;
  const { cpu = 1, labels } = { ...task.policy.needs, ...needsOf(flags) };
  const required = Object.entries(labels?.required ?? {});
  const { items } = await take(workersMax, (page) => client.workers(page, { signal }));
  const offers = items
    .filter(
      (one) =>
        one.state === "active" && required.every(([name, value]) => one.labels[name] === value),
    )
    .map(({ amounts }) => amounts["cpu"] ?? 0);
  const permits = offers.reduce(
    (sum, offer) => sum + Math.floor(offer / Math.round(parseCores(cpu) * 1_000)),
    0,
  );
  // A job without any worker has its own warning.
  if (!(permits > 0 && permits < flags.jobs)) return;
  const { tasks, counts } = await client.job(map.id, { signal });
  if (tasks - (flags.resume ? counts.succeeded : 0) <= permits) return;
  const cpus = offers.reduce((sum, offer) => sum + offer, 0) / 1_000;
  // Each additional worker can leave a fraction of one task's CPU unused.
  const share = cpuShare(cpus, flags.jobs + offers.length - 1);
  cli.say(
    `-j ${flags.jobs}: the workers' CPUs allow only ${plural(permits, "task")} at a time. If the tasks mostly wait, use --needs cpu=${share} to run ${count(flags.jobs)}.`,
  );
}

/** The leader refuses only an identical map. The user may have corrected it, and forgotten the earlier job. */
async function sayEarlierJob(map: SubmittedMap, cli: Cli, signal: AbortSignal): Promise<void> {
  const {
    skein: { client },
    task,
    flags,
  } = map;
  // These maps overlap with other jobs on purpose.
  if (client.hasPass || (flags.unique ?? flags.key ?? flags.after ?? flags.afterEnd) !== undefined)
    return;
  const label = labelOf(map, flags);
  const term =
    label === undefined ? isTerm("task", task.name) : isTerm(labelPrefix + resumeLabel, label);
  const { items } = await client.jobs({ filter: `${term} state:unfinished` }, { signal });
  if (items.every(({ id }) => id === map.id)) return;
  const own = await client.job(map.id, { signal });
  const earlier = items.filter(
    (one) => one.number < own.number && one.by === own.by && one.reason === null,
  );
  const mayRepeat = label !== undefined && !flags.resume;
  const same = earlier.find(({ command }) => mayRepeat && command === own.command);
  const isWaiting = own.attempts === 0 && own.counts.ready > 0;
  const old = same ?? earlier.find(({ counts }) => isWaiting && counts.assigned > 0);
  if (!old) return;
  const id = shortId(old.id);
  const waits = isWaiting && old.counts.assigned > 0 ? ", and this job waits behind it" : "";
  cli.sayNext(
    `Your earlier job ${id}${same ? " with the same command" : ""} is still ${old.started ? "running" : "waiting"}${waits}.`,
    ["cancel it", `skein job cancel ${id}`],
  );
}
