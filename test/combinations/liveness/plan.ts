// Generates a seed's work. The first jobs fill a bottleneck and meet the fault, and the others wait behind them.

import type { Random } from "../../simulator/random.ts";
import { signs, type Act, type Job } from "./app.ts";
import type { Layout } from "./site.ts";

export const bottlenecks = [
  "places",
  "task limit",
  "key",
  "ordered key",
  "dependency",
  "nothing",
] as const;
/** Where a first job does what takes so long. */
export const nestings = ["handler", "step", "child", "awaited job", "undo"] as const;
export const stalls = ["hung handler", "cycle of waits", "idle worker"] as const;
/** With these, jobs keep leaving the bottleneck, and those that follow meet the same fault. */
const turnovers = ["renewed pauses", "timeouts", "cancels"] as const;
/** What a hung handler does, or what happens to it. None of these is an advance. */
const signsOfLife = ["logs", "unchanged progress", "retries", ...turnovers] as const;
/** This work ends without intervention. It is reported only while it exceeds a limit. */
export const patientWork = [
  ...signs,
  "run timeout",
  "step timeout",
  "usually slow",
  "first run",
  "sleep",
  "event",
  "backoff",
  "delay",
  "rate",
  "backlog",
  "overtaken",
  "paused queue",
  "awaits a free job",
] as const;

export type Cause = (typeof stalls)[number] | (typeof patientWork)[number];
type SignOfLife = (typeof signsOfLife)[number];
type Options = NonNullable<Job["options"]>;

export interface Plan {
  readonly cause: Cause;
  readonly signOfLife: SignOfLife | undefined;
  readonly bottleneck: (typeof bottlenecks)[number];
  readonly nesting: (typeof nestings)[number];
  readonly layout: Layout;
  /** How long each task has taken in the past. Undefined if none has ever run. */
  readonly usualMs: number | undefined;
  /** How many jobs of each task have hung in the past, and then succeeded. */
  readonly earlierHangs: number;
  /** The queue's `stallAfter`. */
  readonly boundMs: number | undefined;
  readonly timeoutMs: number | undefined;
  readonly first: readonly Job[];
  readonly behind: readonly Job[];
  /** Jobs with these fields keep arriving, and their progress must not hide a stall. */
  readonly traffic: Pick<Job, "task" | "options"> | undefined;
  readonly restartAtMs: number | undefined;
}

export const queue = "shop";
export const briefly: Act = { kind: "work", partsMs: [50] };

/** The histogram of durations represents this one exactly, so its rounding needs no tolerance. */
const usuallySlowMs = 17_000;

export const hasTurnover = (sign: SignOfLife | undefined): boolean =>
  turnovers.some((one) => one === sign);

type Fault = Pick<Plan, "cause" | "signOfLife">;

export function drawPlan(random: Random, cause: Cause, maySetBound: boolean): Plan {
  const isLively = cause === "hung handler" && random.chance(0.7);
  const signOfLife = isLively ? random.pick(signsOfLife) : undefined;
  const fault = { cause, signOfLife };
  const bottleneck = random.pick(bottlenecksFor(fault));
  const hosts = random.pick([1, 1, 1, 2]);
  const drawn = random.chance(0.05) ? 10 : random.between(1, 3);
  const nesting = random.pick(nestingsFor(fault));
  const timeoutMs = timeoutFor(fault, random);
  // A seed costs in proportion to its virtual time, so most have a short bound.
  const boundMs =
    random.chance(0.88) && maySetBound
      ? 1_000 * random.pick([60, 70, 80, random.between(61, 150)])
      : undefined;
  // After many intended failures, the status would rightly blame a worker for an hour.
  const fails = nesting === "undo" || cause === "backoff" || timeoutMs !== undefined || isLively;
  const limit = fails || cause === "overtaken" ? Math.min(drawn, 3) : drawn;
  // The undo of a cancelled order would finish in the same line, and so advance it.
  const task = hasTurnover(signOfLife) ? "invoice" : "order";
  const limits: Layout["limits"] =
    bottleneck === "places"
      ? [[{ queue }, limit]]
      : bottleneck === "task limit"
        ? [[{ task }, limit]]
        : [];
  const width = limits.length > 0 ? limit * hosts : bottleneck === "key" ? Math.min(limit, 2) : 1;
  const options = optionsFor(bottleneck, width, cause);
  const slow = slowPart({ ...fault, timeoutMs, options, random });
  const slowJob = (id: string): Job => ({ ...nest(id, nesting, options, slow), task });
  const waiting = bottleneck === "nothing" ? 0 : random.between(1, 3);
  const behind = hasTurnover(signOfLife)
    ? numbered("behind", width + waiting, slowJob)
    : cause === "backlog"
      ? numbered("behind", Math.min(3 * width, 9), (id) => ({
          id,
          task,
          options,
          act: slow(id).act,
        }))
      : numbered("behind", waiting, (id) => ({ id, task, options, act: briefly }));
  const usualMs = usualFor(fault, random);
  const isShared = bottleneck === "places" && (hasTurnover(signOfLife) || cause === "overtaken");
  const hasTraffic = usualMs !== undefined && cause !== "idle worker" && !isShared;
  const other = usualMs === 50 ? random.pick(["order", "mail"] as const) : "mail";
  return {
    ...fault,
    bottleneck,
    nesting,
    layout: { masters: 1, hosts, isPostgres: false, limits },
    usualMs,
    earlierHangs:
      cause === "hung handler" && usualMs === 50 && random.chance(0.1) ? random.between(1, 5) : 0,
    boundMs,
    timeoutMs,
    first:
      cause === "overtaken"
        ? numbered("urgent", 10 * width, (id) => ({ ...slowJob(id), isUnrelated: true }))
        : numbered("first", width, slowJob),
    behind,
    traffic: hasTraffic && random.chance(0.3) ? { task: other, options: { queue } } : undefined,
    restartAtMs: random.chance(0.15) ? 1_000 * random.between(2, 70) : undefined,
  };
}

function numbered(prefix: string, length: number, jobOf: (id: string) => Job): Job[] {
  return Array.from({ length }, (_, i) => jobOf(`${prefix}${i}`));
}

function usualFor({ cause, signOfLife }: Fault, random: Random): number | undefined {
  if (cause === "first run") return undefined;
  if (cause === "usually slow") return usuallySlowMs;
  if (cause !== "hung handler" || hasTurnover(signOfLife) || signOfLife === "retries") return 50;
  // A stall without a history takes a quarter of an hour to simulate.
  if (random.chance(0.03)) return undefined;
  return random.chance(0.1) ? usuallySlowMs : 50;
}

function bottlenecksFor({ cause, signOfLife }: Fault): readonly Plan["bottleneck"][] {
  if (cause === "rate" || signOfLife === "renewed pauses") return ["key"];
  if (cause === "overtaken") return ["places"];
  if (hasTurnover(signOfLife)) return ["places", "task limit", "key", "ordered key"];
  if (signOfLife === "retries") return ["ordered key", "ordered key", ...bottlenecks];
  return cause === "awaits a free job" ? ["places", "places", ...bottlenecks] : bottlenecks;
}

function optionsFor(bottleneck: Plan["bottleneck"], limit: number, cause: Cause): Options {
  if (cause === "rate") return { queue, concurrency: { key: "account", rate: `${limit}/80s` } };
  if (bottleneck === "key") return { queue, concurrency: { key: "account", limit } };
  if (bottleneck === "ordered key") return { queue, concurrency: { key: "account", hold: true } };
  return { queue };
}

function nestingsFor({ cause, signOfLife }: Fault): readonly Plan["nesting"][] {
  if (hasTurnover(signOfLife) || cause === "overtaken") return ["handler", "step"];
  if (cause === "delay") return ["handler", "child", "awaited job"];
  const usesSteps = ["step", "step timeout", "sleep", "event"].includes(cause);
  return usesSteps ? nestings.filter((nesting) => nesting !== "step") : nestings;
}

function timeoutFor({ cause, signOfLife }: Fault, random: Random): number | undefined {
  if (cause === "run timeout" || cause === "step timeout") return 3_600_000;
  if (signOfLife === "timeouts") return random.pick([20_000, 45_000, 90_000]);
  if (cause !== "hung handler" || !random.chance(signOfLife ? 0.15 : 0.5)) return undefined;
  if (signOfLife === "retries" || hasTurnover(signOfLife)) return undefined;
  return signOfLife ? 3_600_000 : random.pick([20_000, 90_000, 3_600_000, 3_600_000]);
}

/** Draws from a Pareto distribution, in whole seconds. It is cut off a little beyond the default bound. */
function heavyTailedMs(random: Random, leastSeconds: number): number {
  return 1_000 * Math.min(700, Math.round(leastSeconds / (1 - random.float()) ** 0.7));
}

type SlowPart = (id: string) => Pick<Job, "act" | "options">;

interface Drawing extends Pick<Plan, "cause" | "signOfLife" | "timeoutMs"> {
  /** What makes a job need the bottleneck. */
  readonly options: Options;
  readonly random: Random;
}

function slowPart(drawing: Drawing): SlowPart {
  const { cause, timeoutMs, options, random } = drawing;
  const ms = heavyTailedMs(random, 50);
  const always =
    (act: Act, own: Options = {}) =>
    () => ({ act, options: own });
  const timed = timeoutMs === undefined ? {} : { timeouts: { run: timeoutMs } };
  switch (cause) {
    case "hung handler": {
      const { act, options: own } = hang(drawing);
      return always(act, { ...timed, ...own });
    }
    case "cycle of waits":
      return cycle(random, options);
    case "progress":
    case "step":
    case "checkpoint":
    case "output": {
      const partsMs = Array.from({ length: random.between(2, 4) }, () => heavyTailedMs(random, 18));
      return always({ kind: "work", partsMs, sign: cause });
    }
    case "run timeout":
    case "usually slow":
    case "first run":
      return always({ kind: "work", partsMs: [ms] }, timed);
    case "step timeout":
      return always({ kind: "step", act: { kind: "work", partsMs: [ms] }, timeoutMs });
    case "sleep":
      return always({ kind: "sleep", ms });
    case "event":
      return always({ kind: "wait for an event", ms });
    case "backoff":
      return always({ kind: "fail once" }, { retry: { attempts: 2, backoff: ms, backoffMax: ms } });
    case "delay":
      return always(briefly, { delay: ms });
    case "awaits a free job":
      return (id) => ({ act: awaits({ id: `${id}.mail`, task: "mail", act: briefly }) });
    case "backlog":
      return () => ({ act: { kind: "work", partsMs: [heavyTailedMs(random, 10)] } });
    case "overtaken":
      return always({ kind: "work", partsMs: [10_000] }, { priority: 10 });
    case "idle worker":
    case "rate":
    case "paused queue":
      return always(briefly);
  }
}

function hang({ signOfLife, random }: Drawing): ReturnType<SlowPart> {
  const everyMs = 1_000 * random.pick([7, 20, 45, 80]);
  const endlessly = (backoff: number) => ({
    retry: { attempts: 1_000, backoff, backoffMax: backoff },
  });
  const call: Act = { kind: "call", isAbortable: signOfLife !== undefined || random.chance(0.5) };
  switch (signOfLife) {
    case "logs":
      return { act: { kind: "poll", everyMs, sign: "output" } };
    case "unchanged progress":
      return { act: { kind: "poll", everyMs, sign: "progress" } };
    case "retries":
      return { act: { kind: "be rejected" }, options: endlessly(everyMs) };
    case "renewed pauses":
      return { act: { kind: "be rejected", pauseMs: everyMs } };
    case "timeouts":
      return { act: call, options: random.chance(0.5) ? endlessly(2_000) : {} };
    case "cancels":
    case undefined:
      return { act: call };
  }
}

/** Each job awaits one that needs the same bottleneck, or one that awaits it in turn. */
function cycle(random: Random, options: Options): SlowPart {
  if (random.chance(0.5))
    return (id) => ({ act: awaits({ id: `${id}.last`, task: "order", options, act: briefly }) });
  return (id) => {
    const back: Act = { kind: "await", task: "invoice", id: `${id}.next` };
    const act = awaits({ id: `${id}.last`, task: "mail", act: back });
    return { act: awaits({ id: `${id}.next`, task: "invoice", act }) };
  };
}

function awaits(job: Job): Act {
  return { kind: "enqueue and await", job: { ...job, options: { queue, ...job.options } } };
}

function nest(id: string, nesting: Plan["nesting"], options: Options, slow: SlowPart): Job {
  const { act, options: own } = slow(id);
  const order = { id, task: "order", options: { ...options, ...own } } as const;
  if (nesting === "handler") return { ...order, act };
  if (nesting === "step" || nesting === "undo") return { ...order, act: { kind: nesting, act } };
  const job: Job = { id: `${id}.inner`, task: "invoice", options: { queue, ...own }, act };
  return { ...order, options, act: nesting === "child" ? { kind: "invoke", job } : awaits(job) };
}
