// Draws what the function of a named job does. It follows from the job's input, so every attempt does the same.

import { Random } from "../random.ts";

export type Act =
  /** It throws as often as `fails` says, and then succeeds. */
  | { readonly kind: "step"; readonly ms: number; readonly fails: number; readonly how: Failing }
  | { readonly kind: "sleep"; readonly ms: number }
  | { readonly kind: "wait"; readonly ms: number }
  | { readonly kind: "invoke"; readonly task: string };

type Failing = "error" | "final" | "retryAfter" | "pauseKey";

/** Acts that begin together. The function goes on after the first or after all, and may catch their errors. */
export interface Stage {
  readonly acts: readonly (Act & { readonly name: string })[];
  readonly isRace: boolean;
  readonly isCaught: boolean;
}

/** No run lasts this long, so only its event ends such a wait. */
export const foreverMs = 3 * 86_400_000;
/** The producers send these. The event "never" is only ever raced with one of them. */
export const eventNames = ["paid", "packed", "signed"] as const;

/** The seed of a function that returns at once. */
export const emptyFlow = "empty";

/** Each generation of enqueued jobs adds this to the seed. They have no steps. */
const hop = ">";
const hopsMax = 2;

export interface PlannedJob {
  readonly task: string;
  readonly flow: string;
}

/** The jobs that a function enqueues before its first step, in the seeds with waits for room. */
export function drawFollowUps(seed: string): PlannedJob[] {
  if (seed === emptyFlow || seed.split(hop).length > hopsMax) return [];
  const random = new Random(`${seed} enqueues`);
  return Array.from({ length: random.pick([0, 1, 1, 2]) }, (_, i) => ({
    task: random.pick(["order", "mail", "invoice"]),
    flow: `${seed}${hop}${i}`,
  }));
}

export function drawStages(seed: string, isChild: boolean): Stage[] {
  if (seed === emptyFlow || seed.includes(hop)) return [];
  const random = new Random(seed);
  const events: string[] = [...eventNames];
  let n = 0;
  const draw = (): Stage["acts"][number] => {
    const act = drawAct(random, isChild);
    const event = act.kind === "wait" ? events.shift() : undefined;
    if (event !== undefined) return { ...act, name: event };
    return { ...(act.kind === "wait" ? { kind: "sleep", ms: 1 } : act), name: `act ${++n}` };
  };
  const never = [{ kind: "wait", name: "never", ms: foreverMs } as const];
  return Array.from({ length: random.between(0, isChild ? 2 : 4) }, () => {
    const acts = Array.from({ length: random.pick([1, 1, 2]) }, draw);
    const isRace = random.chance(0.5);
    if (isRace && acts[0]?.kind === "wait") acts.push(...never.splice(0));
    return { acts, isRace, isCaught: random.chance(0.4) };
  });
}

function drawAct(random: Random, isChild: boolean): Act {
  const kind = isChild
    ? random.pick(["step", "sleep"] as const)
    : random.pick(["step", "step", "sleep", "wait", "wait", "invoke"] as const);
  if (kind === "sleep") return { kind, ms: random.pick([1, 30, 500, 4_000]) };
  if (kind === "wait") return { kind, ms: random.pick([30, 1_000, 6_000, foreverMs]) };
  if (kind === "invoke") return { kind, task: random.pick(["invoice", "mail"]) };
  const how = random.pick(["error", "error", "final", "retryAfter", "pauseKey"] as const);
  return { kind, ms: random.pick([1, 200, 3_000]), fails: random.pick([0, 0, 1, 2]), how };
}
