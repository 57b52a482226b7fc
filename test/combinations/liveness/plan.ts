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
/** None of these may raise an alarm. */
export const patientWork = [
  ...signs,
  "run timeout",
  "usually slow",
  "first run",
  "sleep",
  "event",
  "backoff",
  "delay",
  "rate",
  "backlog",
  "paused queue",
  "awaits a free job",
] as const;

export type Cause = (typeof stalls)[number] | (typeof patientWork)[number];
type Options = NonNullable<Job["options"]>;

export interface Plan {
  readonly cause: Cause;
  readonly bottleneck: (typeof bottlenecks)[number];
  readonly nesting: (typeof nestings)[number];
  readonly layout: Layout;
  /** How long each task has taken in the past. Undefined if none has ever run. */
  readonly usualMs: number | undefined;
  readonly timeoutMs: number | undefined;
  readonly first: readonly Job[];
  readonly behind: readonly Job[];
  /** Jobs with these fields keep arriving, and their progress must not hide a stall. */
  readonly traffic: Pick<Job, "task" | "options"> | undefined;
  readonly restartAtMs: number | undefined;
}

export const queue = "shop";
export const briefly: Act = { kind: "work", partsMs: [50] };

export function drawPlan(random: Random, cause: Cause): Plan {
  const bottleneck = random.pick(bottlenecksFor(cause));
  const hosts = random.pick([1, 1, 1, 2]);
  const drawn = random.chance(0.05) ? 10 : random.between(1, 3);
  const nesting = random.pick(nestingsFor(cause));
  const timeoutMs = timeoutFor(cause, random);
  // After many intended failures, the status would rightly blame a worker for an hour.
  const fails = nesting === "undo" || cause === "backoff" || timeoutMs !== undefined;
  const limit = fails ? Math.min(drawn, 3) : drawn;
  const limits: Layout["limits"] =
    bottleneck === "places"
      ? [[{ queue }, limit]]
      : bottleneck === "task limit"
        ? [[{ task: "order" }, limit]]
        : [];
  const width = limits.length > 0 ? limit * hosts : bottleneck === "key" ? Math.min(limit, 2) : 1;
  const options = optionsFor(bottleneck, width, cause);
  const slow = slowPart({ cause, timeoutMs, options, random });
  const first = Array.from({ length: width }, (_, i) => nest(`first${i}`, nesting, options, slow));
  const behind = Array.from(
    { length: bottleneck === "nothing" ? 0 : random.between(1, 3) },
    (_, i): Job => ({ id: `behind${i}`, task: "order", options, act: briefly }),
  );
  // A stall without a history takes a quarter of an hour to simulate.
  const isNew = cause === "first run" || (cause === "hung handler" && random.chance(0.03));
  const usualMs = isNew ? undefined : cause === "usually slow" ? 35_000 : 50;
  const task = usualMs === 50 ? random.pick(["order", "mail"] as const) : "mail";
  return {
    cause,
    bottleneck,
    nesting,
    layout: { masters: 1, hosts, isPostgres: false, limits },
    usualMs,
    timeoutMs,
    first,
    behind: cause === "backlog" ? backlogOf(width, options) : behind,
    traffic: !isNew && random.chance(0.3) ? { task, options: { queue } } : undefined,
    restartAtMs: random.chance(0.15) ? random.between(2_000, 70_000) : undefined,
  };
}

function bottlenecksFor(cause: Cause): readonly Plan["bottleneck"][] {
  if (cause === "rate") return ["key"];
  return cause === "awaits a free job" ? ["places", "places", ...bottlenecks] : bottlenecks;
}

function optionsFor(bottleneck: Plan["bottleneck"], limit: number, cause: Cause): Options {
  if (cause === "rate") return { queue, concurrency: { key: "account", rate: `${limit}/80s` } };
  if (bottleneck === "key") return { queue, concurrency: { key: "account", limit } };
  if (bottleneck === "ordered key") return { queue, concurrency: { key: "account", hold: true } };
  return { queue };
}

function nestingsFor(cause: Cause): readonly Plan["nesting"][] {
  if (cause === "delay") return ["handler", "child", "awaited job"];
  const usesSteps = cause === "step" || cause === "sleep" || cause === "event";
  return usesSteps ? nestings.filter((nesting) => nesting !== "step") : nestings;
}

function timeoutFor(cause: Cause, random: Random): number | undefined {
  if (cause === "run timeout") return 3_600_000;
  return cause === "hung handler" && random.chance(0.2) ? random.pick([20_000, 90_000]) : undefined;
}

type SlowPart = (id: string) => Pick<Job, "act" | "options">;

interface Drawing extends Pick<Plan, "cause" | "timeoutMs"> {
  /** What makes a job need the bottleneck. */
  readonly options: Options;
  readonly random: Random;
}

function slowPart({ cause, timeoutMs, options, random }: Drawing): SlowPart {
  const ms = random.between(75_000, 110_000);
  const always =
    (act: Act, own: Options = {}) =>
    () => ({ act, options: own });
  const timed = timeoutMs === undefined ? {} : { timeouts: { run: timeoutMs } };
  switch (cause) {
    case "hung handler":
      return always({ kind: "call", isAbortable: random.chance(0.5) }, timed);
    case "cycle of waits":
      return cycle(random, options);
    case "progress":
    case "step":
    case "checkpoint":
    case "output": {
      const partsMs = random.pick([[45_000, 45_000], Array.from({ length: 9 }, () => ms / 9)]);
      return always({ kind: "work", partsMs, sign: cause });
    }
    case "run timeout":
    case "usually slow":
    case "first run":
      return always({ kind: "work", partsMs: [cause === "usually slow" ? 80_000 : ms] }, timed);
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
      return always({ kind: "work", partsMs: [25_000] });
    case "idle worker":
    case "rate":
    case "paused queue":
      return always(briefly);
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

/** The last of these waits for more than a minute, while those ahead of it finish. */
function backlogOf(width: number, options: Options): Job[] {
  const act: Act = { kind: "work", partsMs: [25_000] };
  return Array.from({ length: 3 * width }, (_, i) => ({
    id: `behind${i}`,
    task: "order",
    options,
    act,
  }));
}
