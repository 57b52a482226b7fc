// Plays a seed whose work stalls until a user intervenes, or is slow for a good reason.

import { exempt } from "../../exemptions.ts";
import type { Report } from "../report.ts";
import { pause } from "../virtual-time.ts";
import { taskNames, type Act, type Job } from "./app.ts";
import { pollMs, reportsStall, type Oracle } from "./oracle.ts";
import { briefly, queue, stalls, type Plan } from "./plan.ts";
import type { Site } from "./site.ts";

export interface Stage {
  readonly site: Site;
  readonly oracle: Oracle;
  readonly report: Report;
}

/** The promise: a stall is reported after a minute, or after a quarter of an hour for a task without a history. */
const stallMs = 60_000;
const firstStallMs = 900_000;
/** This covers an election, the return of the workers and the leader's own polling. */
const marginMs = 45_000;
/** No patient work takes this long, even behind all the rest. */
const patientMsMax = 600_000;
const pausedMs = 90_000;

export async function playWork(stage: Stage, plan: Plan): Promise<void> {
  const { site, oracle, report } = stage;
  const { cause, bottleneck, nesting } = plan;
  await warmUp(stage, plan);
  const resume = cause === "idle worker" ? site.hosts[0]?.withholdJobs() : undefined;
  if (cause === "paused queue") await site.client.setQueue(queue, { paused: true });
  const course = { clockStart: Date.now(), isOver: false, isRestarting: false };
  await enqueueAll(site, plan);
  const background = Promise.all([sendTraffic(site, plan, course), restart(site, plan, course)]);
  if (stalls.some((stall) => stall === cause)) {
    const outcome = await expectReport(stage, plan, course);
    report.situations.push(`${cause}: ${outcome}`, `${outcome}: ${bottleneck}, ${nesting}`);
    report.say("the fault is removed");
    site.outside.providerRepaired.resolve();
    resume?.();
    if (cause === "cycle of waits") await breakCycles(stage, plan);
  } else {
    report.situations.push(`patient: ${cause}`);
    if (cause === "paused queue") {
      await oracle.within(pausedMs, () => false);
      await site.client.setQueue(queue, { paused: false });
    }
    const isDone = () => [...plan.first, ...plan.behind].every(hasEnded(site));
    if (!(await oracle.within(patientMsMax, isDone))) oracle.fail("avoidable stall", `${cause}.`);
  }
  course.isOver = true;
  await background;
  if (nesting === "undo" || plan.timeoutMs !== undefined) await repairFailures(stage, plan);
  await oracle.expectRecovery();
}

/** What the concurrent parts of a seed share. */
interface Course {
  /** When the fault began, or the master last restarted. */
  clockStart: number;
  isOver: boolean;
  isRestarting: boolean;
}

const hasEnded = (site: Site) => (job: Job) => !site.outside.unfinished.has(job.id);

/** Gives the tasks a history. The failures that cause the undos come first, so that no task is failing afterwards. */
async function warmUp({ site }: Stage, { usualMs, nesting, cause }: Plan): Promise<void> {
  if (usualMs === undefined) return;
  const act: Act = { kind: "work", partsMs: [usualMs] };
  const needsAll = cause === "cycle of waits" || nesting === "child" || nesting === "awaited job";
  const rounds: Pick<Job, "task" | "act">[][] = [
    nesting === "undo" ? [{ task: "order", act: { kind: "undo", act } }] : [],
    (needsAll ? taskNames : (["order"] as const)).map((task) => ({ task, act })),
  ];
  for (const [round, jobs] of rounds.entries()) {
    for (const job of jobs) {
      // The past has its own queue, so that the bottleneck does not make it take longer.
      for (const i of [0, 1, 2])
        await site.enqueue({
          ...job,
          id: `past${round}.${job.task}${i}`,
          options: { queue: "past" },
        });
    }
    while (site.outside.unfinished.size > 0) await pause(500);
  }
}

async function enqueueAll(site: Site, { first, behind, bottleneck }: Plan): Promise<void> {
  let last: string | undefined;
  for (const job of first) last = await site.enqueue(job);
  for (const job of behind) await site.enqueue(job, bottleneck === "dependency" ? last : undefined);
}

async function sendTraffic(site: Site, { traffic }: Plan, course: Course): Promise<void> {
  for (let i = 0; traffic && !course.isOver; i++) {
    await site.enqueue({ ...traffic, id: `traffic${i}`, act: briefly });
    await pauseUnlessOver(20_000, course);
  }
}

async function restart(site: Site, { restartAtMs }: Plan, course: Course): Promise<void> {
  if (restartAtMs === undefined) return;
  course.isRestarting = true;
  await pauseUnlessOver(restartAtMs, course);
  if (course.isOver) return;
  await site.restartMaster();
  Object.assign(course, { clockStart: Date.now(), isRestarting: false });
}

async function pauseUnlessOver(ms: number, course: Course): Promise<void> {
  for (let left = ms; left > 0 && !course.isOver; left -= 2_000) await pause(Math.min(left, 2_000));
}

/** Within the bound, the work must finish or be reported, and a report must last as long as the stall. */
async function expectReport({ site, oracle }: Stage, plan: Plan, course: Course): Promise<string> {
  const { usualMs, timeoutMs = 0, first, behind } = plan;
  const thresholdMs = usualMs === undefined ? firstStallMs : stallMs;
  oracle.quietUntil = course.clockStart + (timeoutMs || thresholdMs);
  const isFinished = () => [...first, ...behind].every(hasEnded(site));
  const isReported = async () => {
    if (!reportsStall(oracle.verdict)) return false;
    if (
      exempt(
        "nothing behind a stall",
        behind.every(({ id }) => site.outside.started.has(id)),
      )
    )
      return true;
    const { attention } = await site.client.overview();
    return attention.some(({ level, text }) => level === "bad" && reportsStall(text));
  };
  const deadline = () => course.clockStart + timeoutMs + thresholdMs + marginMs;
  const isDecided = async () => isFinished() || (!course.isRestarting && (await isReported()));
  if (!(await oracle.until(deadline, isDecided))) {
    oracle.fail("silent stall", `${plan.cause}.`);
    return "silent";
  }
  if (isFinished()) return "finished";
  const { size } = site.outside.started;
  const isWithdrawn = await oracle.within(pollMs, () => !reportsStall(oracle.verdict));
  // A job that has started since then may have run in a place that a timeout has freed.
  if (isWithdrawn && !isFinished() && site.outside.started.size === size)
    oracle.fail("silent stall", "The report was withdrawn.");
  return "reported";
}

/** Failures are problems too. A task is failing until most of its recent jobs have succeeded, and an undo is owed. */
async function repairFailures({ site, oracle }: Stage, { first, nesting }: Plan): Promise<void> {
  // A handler that ignores its timeout has ended for the outside before its job has failed.
  const isIdle = async () =>
    oracle.isFinished &&
    (await site.client.jobs({ filter: "state:unfinished" })).items.length === 0;
  if (!(await isIdle())) await oracle.within(patientMsMax, isIdle);
  const { items } = await site.client.jobs({ filter: "state:failed" });
  for (const { id, undoOf } of items) if (undoOf) await site.client.retryJob(id, {});
  const task = nesting === "child" || nesting === "awaited job" ? "invoice" : "order";
  const act: Act = { kind: "work", partsMs: [] };
  for (const { id } of first) await site.enqueue({ id: `${id}.again`, task, act });
}

/** A user cancels the last job of each cycle. A cycle may form only now, in the places that this frees. */
async function breakCycles({ site, oracle }: Stage, { first, behind }: Plan): Promise<void> {
  await oracle.within(stallMs, async () => {
    const { items } = await site.client.jobs({ filter: "state:unfinished", values: "true" });
    for (const { id, values } of items)
      if (String(Object(values?.input).id).endsWith(".last")) await site.client.cancelJob(id);
    return [...first, ...behind].every(hasEnded(site));
  });
}
