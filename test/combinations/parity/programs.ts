// Draws tasks whose steps have options, as plain data. Each step has a script, which says what each of its calls does.

import type { Random } from "../../simulator/random.ts";

const quickActs = ["returns", "throws", "throws", "throws finally", "defers"] as const;
/** These outlast the step's timeout, if it has one. Only the last does not read the signal. */
const slowActs = ["throws late", "returns late", "returns blindly"] as const;

/** These raise `noEffect`. The last does so only after the timeout, if the step has one. */
const withdrawals = [
  "withdraws",
  "withdraws",
  "withdraws and defers",
  "withdraws finally",
  "withdraws late",
] as const;

export type Act = (typeof quickActs | typeof slowActs | typeof withdrawals)[number];

interface Retry {
  readonly attempts: number;
  readonly backoff: number | readonly number[];
}

export interface Step {
  readonly kind: "step";
  readonly name: string;
  readonly retry?: Retry;
  readonly isTimed: boolean;
  readonly isOnce: boolean;
  /** Later calls return. */
  readonly script: readonly Act[];
  readonly isCaught: boolean;
  /** It runs inside this step's function. */
  readonly nested?: Step;
}

/** `runTask` counts no time for a step's function, so the rival ends well within a backoff, or after the last try. */
export interface Race {
  readonly kind: "race";
  readonly step: Step;
  /** The event never arrives, so its wait times out. */
  readonly rival: "sleep" | "event";
  readonly rivalMs: number;
  /** What the function does about a step that has lost. Returning without it would park the job. */
  readonly afterwards: "stops" | "awaits" | "throws";
}

const raceBackoffMs = 12_000;

export type Call =
  | Step
  | Race
  | { readonly kind: "sleep"; readonly name: string }
  | { readonly kind: "parallel"; readonly steps: readonly Step[] }
  | { readonly kind: "invoke"; readonly child: Program };

export interface Program {
  readonly name: string;
  readonly retry: Retry;
  readonly calls: readonly Call[];
}

export function drawProgram(name: string, random: Random, isChild = false): Program {
  const calls = Array.from({ length: random.between(1, 3) }, (_, i): Call => {
    const own = `${name}-${i}`;
    const kind = random.pick(["step", "step", "step", "nested", "parallel", "sleep", "invoke"]);
    if (kind === "sleep") return { kind, name: own };
    if (kind === "invoke" && !isChild) return { kind, child: drawProgram(own, random, true) };
    if (kind === "parallel")
      return { kind, steps: [drawStep(`${own}a`, random), drawStep(`${own}b`, random)] };
    if (kind !== "nested") return drawStep(own, random);
    return { ...drawStep(own, random), isTimed: false, nested: drawStep(`${own}n`, random) };
  });
  const retry = drawRetry(random);
  if (random.chance(0.65)) return { name, retry, calls };
  const race = drawRace(`${name}-race`, random);
  // A step that is left behind would continue beside the later calls, in an order that depends on the network.
  const place = race.afterwards === "throws" ? calls.length : random.between(0, calls.length);
  const backoff = race.step.retry ? retry.backoff : [raceBackoffMs];
  return { name, retry: { ...retry, backoff }, calls: calls.toSpliced(place, 0, race) };
}

function drawRace(name: string, random: Random): Race {
  const isOnce = random.chance(0.3);
  const retry = { attempts: random.between(2, 4), backoff: [raceBackoffMs] };
  const script = Array.from({ length: random.between(0, 3) }, (): Act =>
    isOnce ? "withdraws" : "throws",
  );
  return {
    kind: "race",
    step: {
      kind: "step",
      name,
      ...(random.chance(0.6) && { retry }),
      isTimed: false,
      isOnce,
      script,
      isCaught: true,
    },
    rival: random.pick(["sleep", "event"]),
    rivalMs: random.pick([3_000, 6_000, 18_000]),
    afterwards: random.pick(["stops", "awaits", "throws"]),
  };
}

function drawStep(name: string, random: Random): Step {
  const [isOnce, isTimed] = [random.chance(0.3), random.chance(0.5)];
  const acts = [...quickActs, ...(isTimed ? slowActs : []), ...(isOnce ? withdrawals : [])];
  return {
    kind: "step",
    name,
    ...(random.chance(0.6) && { retry: drawRetry(random) }),
    isTimed,
    isOnce,
    script: Array.from({ length: random.between(0, 3) }, () => random.pick(acts)),
    isCaught: random.chance(0.6),
  };
}

function drawRetry(random: Random): Retry {
  return { attempts: random.between(1, 4), backoff: random.pick([50, [20, 200]]) };
}

/** Says which options meet which first acts. */
export function situationsIn({ calls }: Program): string[] {
  return calls.flatMap((call) => {
    if (call.kind === "race")
      return `race: ${call.step.retry ? "step" : "task"}'s policy, ${call.afterwards}`;
    if (call.kind !== "step") return call.kind;
    const options = [call.isOnce && "once", call.retry && "retry", call.isTimed && "timeout"];
    return options.flatMap((option) => (option ? `${option}: ${call.script[0] ?? "returns"}` : []));
  });
}
