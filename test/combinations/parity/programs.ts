// Draws tasks whose steps have options, as plain data. Each step has a script, which says what each of its calls does.

import type { Random } from "../../simulator/random.ts";

const quickActs = ["returns", "throws", "throws", "throws finally", "defers"] as const;
/** These outlast the step's timeout, if it has one. Only the last does not read the signal. */
const slowActs = ["throws late", "returns late", "returns blindly"] as const;

export type Act = (typeof quickActs | typeof slowActs)[number];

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

export type Call =
  | Step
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
  return { name, retry: drawRetry(random), calls };
}

function drawStep(name: string, random: Random): Step {
  const [isOnce, isTimed] = [random.chance(0.3), random.chance(0.5)];
  const acts = isTimed ? [...quickActs, ...slowActs] : quickActs;
  return {
    kind: "step",
    name,
    ...(!isOnce && random.chance(0.6) && { retry: drawRetry(random) }),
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
    if (call.kind !== "step") return call.kind;
    const options = [call.isOnce && "once", call.retry && "retry", call.isTimed && "timeout"];
    return options.flatMap((option) => (option ? `${option}: ${call.script[0] ?? "returns"}` : []));
  });
}
