// GET /v1/jobs/:job/use: what a job's attempts have used, and the needs that would fit them.

import { policyOf } from "../../../core/apps/policy.ts";
import type { JobSettings, State } from "../../../core/state.ts";
import { advisedAmounts, measuredFromMs, type Used } from "../../../protocol/compute/advice.ts";
import { sampleKey } from "../../../protocol/compute/slot-samples.ts";
import type { JobUseView } from "../../../protocol/compute/use-view.ts";
import { fieldIs } from "../../../protocol/filter.ts";
import type { Amounts } from "../../../protocol/model.ts";
import { readState } from "../../deciding/loop/propose.ts";
import { decodeJob, jobRecord, type JobRecord } from "../../storage/archive/job-json.ts";
import type { Loads } from "../../workers/loads.ts";
import type { ApiContext, Call } from "../http/handler.ts";
import { checkArchived, findJob, readJob } from "../jobs/lookup.ts";

type JobWithSpec = JobRecord & { readonly spec: JobSettings };

const namesakesMax = 1_000;

export async function handleJobUse(context: ApiContext, call: Call<"jobUse">): Promise<JobUseView> {
  const { master } = context;
  const number = await findJob(context, call.params.job);
  await checkArchived(context, number);
  const job = await readJob<JobWithSpec>(
    context,
    number,
    (live) => ({ ...jobRecord(live), spec: live.spec }),
    (row) => decodeJob(row.json),
  );
  const { spec, memoryRaisedMiB: raised } = job;
  const reserved = { ...spec.needs.amounts, ...(raised && { memory: Math.round(raised * 1_000) }) };
  const isHosted =
    spec.code.kind === "app" &&
    (await readState(master, ({ definitions }) => definitions.get(spec.task)?.version.isHosted));
  const unmeasured = isHosted && { hosted: true as const };
  if (spec.perSlot !== undefined) {
    const shared = await readState(master, (state) =>
      sharedUse(master.sessions.conditions.loads, state, spec),
    );
    return {
      reserved: inUnits(reserved),
      ranOutOfMemory: false,
      slot: null,
      ...(shared ?? unmeasured),
    };
  }
  const jobs = isNamedAlone(job) ? await namesakes(context, job) : [job];
  const { latest, largest, ranOutOfMemory } = await master.archive.use(
    jobs.map((one) => one.number),
  );
  const allCores = latest.flatMap(({ cpuMs, runMs }) =>
    cpuMs === undefined || runMs === undefined ? [] : cpuMs / runMs,
  );
  const cores = median(allCores);
  const used = { cores, peakBytes: largest?.peakBytes, ranOutOfMemory };
  const advice =
    isTypical(jobs) &&
    (await readState(master, (state) =>
      adviceFor(state, { ...spec, retry: policyOf(state, spec).retry }, reserved, used),
    ));
  const memory = largest && {
    ...largest,
    job: (jobs.find((one) => one.number === largest.job) ?? job).id,
    medianBytes: median(latest.flatMap(({ peakBytes }) => peakBytes ?? [])) ?? largest.peakBytes,
  };
  return {
    reserved: inUnits(reserved),
    ...(isNamedAlone(job) && { jobs: jobs.length }),
    ...(cores !== undefined && { cpu: { medianCores: cores, attempts: allCores.length } }),
    ...(memory && { memory }),
    ...(cores === undefined && !memory && unmeasured),
    ranOutOfMemory,
    ...(advice && { advice }),
  };
}

export function sharedUse(
  loads: Loads,
  state: State,
  spec: Pick<JobSettings, "code" | "needs" | "perSlot">,
) {
  const { needs, perSlot = 1 } = spec;
  const sample = loads.busiest(sampleKey(spec));
  if (!sample?.attempts) return undefined;
  const { attempts, cores, bytes, ranOutOfMemory } = sample;
  // The needs must also suffice for a full slot.
  const scale = Math.max(1, perSlot / attempts);
  const used = {
    cores: cores * scale,
    peakBytes: Math.max(bytes * scale, sample.peakBytes),
    ranOutOfMemory,
  };
  const advice = scale <= 2 && adviceFor(state, spec, needs.amounts, used);
  return { slot: { attempts, perSlot, cores, bytes }, ranOutOfMemory, ...(advice && { advice }) };
}

function isNamedAlone({ spec }: JobWithSpec): boolean {
  return spec.code.kind === "app" && spec.perSlot === undefined;
}

/**
 * Returns the job and the latest ended jobs of the same task. Waiting jobs are excluded, because they have no
 * measurements.
 */
async function namesakes({ master }: ApiContext, job: JobWithSpec): Promise<JobWithSpec[]> {
  const { items } = await master.archive.jobs({
    limit: namesakesMax,
    order: "newest",
    states: ["succeeded", "failed"],
    terms: [fieldIs("task", job.task)],
  });
  const others = items.filter(({ id }) => id !== job.id).map((row) => decodeJob(row.json));
  return [job, ...others.filter(isNamedAlone)].slice(0, namesakesMax);
}

function median(values: readonly number[]): number | undefined {
  return values.toSorted((a, b) => a - b)[values.length >> 1];
}

/**
 * Whether the measurements are representative. Failed attempts may have ended before their real work, and of very short
 * tasks, only the unusually slow attempts are measured.
 */
function isTypical(jobs: readonly JobWithSpec[]): boolean {
  const sum = (of: (job: JobWithSpec) => number) => jobs.reduce((all, job) => all + of(job), 0);
  const computed = sum(({ counts, cache }) => cache?.computed ?? counts.succeeded);
  return computed > 0 && sum(({ runMs }) => runMs) >= computed * measuredFromMs;
}

function adviceFor(
  state: State,
  spec: Pick<JobSettings, "needs" | "gang"> & Partial<Pick<JobSettings, "retry">>,
  reserved: Amounts,
  used: Used,
): JobUseView["advice"] {
  const required = Object.entries(spec.needs.required);
  const offers = [...state.workers.values()]
    .filter((worker) => worker.state === "active")
    .filter(({ info }) => required.every(([name, value]) => info.labels[name] === value))
    .map(({ total }): Amounts => ({ cpu: 0, memory: 0, ...Object.fromEntries(total) }))
    .filter((offer) => timesIn(offer, reserved) > 0);
  // One worker sets both bounds, because the one with the most cores may not have the most memory.
  const [most] = offers.toSorted((a, b) => (b["cpu"] ?? 0) - (a["cpu"] ?? 0));
  const memory = Math.min(most?.["memory"] ?? Infinity, spec.retry?.memoryMax ?? Infinity);
  // With more for each member, a gang might no longer fit as a whole.
  const advised = advisedAmounts(
    reserved,
    used,
    spec.gang ? { cpu: 0, memory: 0 } : { ...most, memory },
  );
  if (!advised) return undefined;
  const roomFor = (needs: Amounts) => offers.reduce((sum, offer) => sum + timesIn(offer, needs), 0);
  const room = most && { now: roomFor(reserved), advised: roomFor(advised) };
  return { amounts: inUnits(advised), ...(room && { room }) };
}

function timesIn(offer: Amounts, needs: Amounts): number {
  const needed = Object.entries(needs).filter(([, n]) => n > 0);
  return Math.min(...needed.map(([name, n]) => Math.floor((offer[name] ?? 0) / n)));
}

function inUnits(amounts: Amounts): Record<string, number> {
  return Object.fromEntries(Object.entries(amounts).map(([name, n]) => [name, n / 1_000]));
}
