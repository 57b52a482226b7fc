// Plays a seed whose work stalls until a user intervenes, or is slow for a good reason.

import { exempt } from "../../exemptions.ts";
import type { Report } from "../report.ts";
import { pause } from "../virtual-time.ts";
import { taskNames, type Act, type Job } from "./app.ts";
import { Expectation, pageMsOf } from "./expectation.ts";
import { checkMs, levelNames, pauseUntilPhase, alertAfterMs, type Oracle } from "./oracle.ts";
import { briefly, hasTurnover, queue, stalls, type Plan } from "./plan.ts";
import type { Site } from "./site.ts";

export interface Stage {
  readonly site: Site;
  readonly oracle: Oracle;
  readonly report: Report;
}

/** No patient work takes this long, even behind all the rest. */
const patientMsMax = 2_400_000;
const pausedMs = 90_000;
const cancelMs = 35_000;
/** Work begins early in an interval and lasts whole seconds, so that its messages reach the leader by the next check. */
const startPhaseMs = 50;

export async function playWork(stage: Stage, plan: Plan): Promise<void> {
  const { site, oracle, report } = stage;
  const { cause, nesting, boundMs } = plan;
  if (boundMs !== undefined) await site.client.setQueue(queue, { stallAfterMs: boundMs });
  await warmUp(stage, plan);
  const resume = cause === "idle worker" ? site.hosts[0]?.withholdJobs() : undefined;
  if (cause === "paused queue") await site.client.setQueue(queue, { paused: true });
  await pauseUntilPhase(startPhaseMs);
  const course = { expectation: new Expectation(plan, site.outside), isOver: false };
  await enqueueAll(site, plan);
  const background = [sendTraffic, restart, resumeQueue, turnOver].map((act) =>
    act(site, plan, course),
  );
  const isRight = await judge(stage, plan, course);
  course.isOver = true;
  await Promise.all(background);
  report.say("the fault is removed");
  site.outside.repairProvider();
  resume?.();
  if (!isRight) return;
  oracle.mayReportStall = true;
  if (cause === "cycle of waits") await breakCycles(stage, plan);
  if (nesting === "undo" || plan.timeoutMs !== undefined) await repairFailures(stage, plan);
  await oracle.expectRecovery();
}

/** What the concurrent parts of a seed share. */
interface Course {
  readonly expectation: Expectation;
  isOver: boolean;
}

/** Follows the status until the work has finished, or a stall has outlasted its limits. Returns false after a fault. */
async function judge(
  { site, oracle, report }: Stage,
  plan: Plan,
  { expectation }: Course,
): Promise<boolean> {
  const { cause, signOfLife, bottleneck, nesting, first, behind, timeoutMs = 0 } = plan;
  const isStall = stalls.some((stall) => stall === cause);
  const subject = signOfLife ? `${cause} with ${signOfLife}` : cause;
  const lastLimitMs = Math.max(pageMsOf(plan), timeoutMs < patientMsMax ? timeoutMs : 0);
  // A page must also outlast a cancel.
  const beyondMs = (signOfLife === "cancels" ? cancelMs : alertAfterMs) + 4 * checkMs;
  const workMs = cause === "awaits a free job" ? 30_000 : patientMsMax;
  const end = Date.now() + (isStall ? (plan.restartAtMs ?? 0) + lastLimitMs + beyondMs : workMs);
  const isFinished = () => !hasTurnover(signOfLife) && [...first, ...behind].every(hasEnded(site));
  // The limit of an ignored abort counts from that abort.
  const overdueEnd = () => Math.max(...site.outside.abortedAt.values()) + pageMsOf(plan) + beyondMs;
  const highest = await oracle.follow(
    subject,
    expectation,
    () => isFinished() || Date.now() > Math.max(end, overdueEnd()),
  );
  if (highest === undefined) return false;
  const outcome = levelNames[highest];
  report.situations.push(`${isStall ? "" : "patient, "}${subject}: ${outcome}`);
  if (isStall)
    report.situations.push(
      `${outcome}: ${bottleneck}, ${nesting}`,
      `${outcome}: ${plan.boundMs ? "own" : "default"} bound`,
    );
  else if (!isFinished()) oracle.fail("avoidable stall", `${cause}.`);
  return isStall || isFinished();
}

const hasEnded = (site: Site) => (job: Job) => !site.outside.unfinished.has(job.id);

/** Gives the tasks a history. The failures that cause the undos come first, so that no task is failing afterwards. */
async function warmUp({ site }: Stage, plan: Plan): Promise<void> {
  const { usualMs, nesting, cause, first, behind, earlierHangs } = plan;
  if (usualMs === undefined) return;
  const needsAll = cause === "cycle of waits" || nesting === "child" || nesting === "awaited job";
  const tasks = taskNames.filter((task) => needsAll || task === first[0]?.task);
  let count = 0;
  const run = async (names: readonly Job["task"][], times: number, act: Act) => {
    // The past has its own queue, so that the bottleneck does not make it take longer.
    for (const task of names)
      for (let i = 0; i < times; i++)
        await site.enqueue({ id: `past${count++}`, task, act, options: { queue: "past" } });
    while (site.outside.unfinished.size > 0) await pause(500);
  };
  const act: Act = { kind: "work", partsMs: [usualMs] };
  // The history outnumbers the jobs that finish during the seed, so that they do not change what is usual.
  const times = cause === "backlog" || usualMs > checkMs ? first.length + behind.length + 2 : 3;
  if (nesting === "undo")
    await run(["order"], Math.min(times, first.length + 2), { kind: "undo", act });
  await run(tasks, times, act);
  if (earlierHangs === 0) return;
  const isTooMany = exempt(
    "hang before a restart",
    plan.restartAtMs !== undefined && earlierHangs > times,
  );
  // The attempts of one hang overlap. Several rounds of them would be a task that has become slow.
  const room = plan.bottleneck === "task limit" ? first.length : Infinity;
  await run(tasks, Math.min(room, isTooMany ? times : earlierHangs), {
    kind: "work",
    partsMs: [70_000],
  });
  await pause(checkMs);
}

async function enqueueAll(site: Site, { first, behind, bottleneck }: Plan): Promise<void> {
  let last: string | undefined;
  for (const job of first) last = await site.enqueue(job);
  for (const job of behind) await site.enqueue(job, bottleneck === "dependency" ? last : undefined);
}

async function sendTraffic(site: Site, { traffic }: Plan, course: Course): Promise<void> {
  for (let i = 0; traffic && !course.isOver; i++) {
    await site.enqueue({ ...traffic, id: `traffic${i}`, act: briefly, isUnrelated: true });
    await pauseUnlessOver(20_000, course);
  }
}

async function restart(site: Site, { restartAtMs }: Plan, course: Course): Promise<void> {
  if (restartAtMs === undefined) return;
  await pauseUnlessOver(restartAtMs, course);
  if (course.isOver) return;
  course.expectation.electedAt = Infinity;
  await site.restartMaster();
  course.expectation.electedAt = Date.now();
}

async function resumeQueue(site: Site, { cause }: Plan, course: Course): Promise<void> {
  if (cause !== "paused queue") return;
  await pauseUnlessOver(pausedMs, course);
  await site.client.setQueue(queue, { paused: false });
}

/** Cancels the oldest attempt if the plan says so, and replaces the jobs that have ended, so that work always waits. */
async function turnOver(
  site: Site,
  { signOfLife, first, behind }: Plan,
  course: Course,
): Promise<void> {
  const [model] = behind;
  if (!model || !hasTurnover(signOfLife)) return;
  const { busy, unfinished } = site.outside;
  const queued = (ids: Iterable<string>) => [...ids].filter((id) => !id.startsWith("traffic"));
  for (let count = 0; !course.isOver;) {
    await pauseUnlessOver(signOfLife === "cancels" ? cancelMs : 10_000, course);
    const [oldest] = queued(busy.keys());
    if (signOfLife === "cancels" && oldest !== undefined) {
      await site.jobs.job(model.task, oldest).cancel();
      unfinished.delete(oldest);
    }
    while (queued(unfinished).length < first.length + behind.length)
      await site.enqueue({ ...model, id: `later${count++}` });
  }
}

async function pauseUnlessOver(ms: number, course: Course): Promise<void> {
  for (let left = ms; left > 0 && !course.isOver; left -= checkMs)
    await pauseUntilPhase(startPhaseMs);
}

/** Failures are problems too. A task is failing until most of its recent jobs have succeeded, and an undo is owed. */
async function repairFailures(stage: Stage, { first, nesting, bottleneck }: Plan): Promise<void> {
  const { site, oracle } = stage;
  // A handler ends before the master records that its job has failed.
  const isIdle = async () =>
    oracle.isFinished &&
    (await site.client.jobs({ filter: "state:unfinished" })).items.length === 0;
  if (!(await isIdle())) await oracle.within(600_000, isIdle);
  const { items } = await site.client.jobs({ filter: "state:failed" });
  for (const { id, undoOf } of items)
    if (undoOf) await retryUndo(stage, id, bottleneck === "ordered key");
  const task =
    nesting === "child" || nesting === "awaited job" ? "invoice" : (first[0]?.task ?? "order");
  const act: Act = { kind: "work", partsMs: [] };
  for (const { id } of items.slice(0, 20)) await site.enqueue({ id: `${id}.again`, task, act });
}

/** Once the next job of its ordered key has started, an undo could reverse that job's work, so it must need `force`. */
async function retryUndo({ site, oracle }: Stage, id: string, isOvertaken: boolean): Promise<void> {
  try {
    await site.client.retryJob(id);
    if (isOvertaken) oracle.fail("retried out of order", "An overtaken undo needed no force.");
  } catch (error) {
    if (!isOvertaken || !Object(error).details?.needsForce) throw error;
    await site.client.retryJob(id, { force: true });
  }
}

/** A user cancels the last job of each cycle. A cycle may form only now, in the places that this frees. */
async function breakCycles({ site, oracle }: Stage, { first, behind }: Plan): Promise<void> {
  await oracle.within(60_000, async () => {
    const { items } = await site.client.jobs({ filter: "state:unfinished", values: "true" });
    for (const { id, values } of items)
      if (String(Object(values?.input).id).endsWith(".last")) await site.client.cancelJob(id);
    return [...first, ...behind].every(hasEnded(site));
  });
}
