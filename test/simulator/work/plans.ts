// Gives the clients' jobs the options of flows, and draws what a parent does.

import { overlaps, type JobSpec } from "../../../src/protocol/model.ts";
import type { SimInput } from "../executor.ts";
import { plainSpec, queueNames, type JobPlan } from "../plans.ts";
import { Random } from "../random.ts";
import { drawRate, type WorkKnobs } from "./knobs.ts";

/** A parent submits the children of one step at once, and goes on when those that it waits for have ended. */
export type Step = readonly ChildPlan[];

export interface ChildPlan extends JobPlan {
  /** Equal for children with equal requests. */
  readonly body: string;
  readonly waits: "with the submit" | "by a request" | "never";
  readonly outlive: boolean;
  readonly inheritsQueue: boolean;
  /** The parent goes on if the child is refused or does not succeed. */
  readonly isCaught: boolean;
  /** It comes after the parent's first child. */
  readonly isAfterSibling: boolean;
}

export function withOptions(plan: JobPlan, knobs: WorkKnobs, random: Random): JobPlan {
  if (!random.chance(knobs.gangShare)) {
    return asFlow(plan, knobs, random, random.chance(knobs.parentShare));
  }
  return asGang(asFlow(plan, knobs, random, false), knobs, random);
}

/** Most gangs fit the first worker. The others may be larger than the cluster, so they have a queue timeout. */
function asGang<Plan extends JobPlan>(plan: Plan, { isNarrow }: WorkKnobs, random: Random): Plan {
  const { spec } = plan;
  const concurrency = spec.concurrency?.key === "api" ? spec.concurrency : null;
  const isLarge = !concurrency && random.chance(0.3);
  const size = concurrency || (isNarrow && !isLarge) ? 2 : random.between(2, 4);
  const cpu = (isNarrow ? 500 : 1_000) * (isLarge ? 2 : 1);
  // Rounds must last long enough to meet faults. A member that fails does so early.
  const roundMs = random.pick([0, 5_000, 15_000]);
  const lasting = (input: SimInput) =>
    input.fail ? input : { ...input, run: input.run + roundMs };
  const parts = plan.parts
    .map((part) => part.filter(({ n }) => n < size).map(lasting))
    .filter((part) => part.length > 0);
  if (parts.flat().length < 2) return plan;
  const needs = { ...spec.needs, amounts: { cpu } };
  const timeouts = { ...spec.timeouts, ...(isLarge && { queuedMs: 30_000 }) };
  const diesAfter = Math.min(plan.diesAfter, parts.length);
  return { ...plan, parts, diesAfter, spec: { ...spec, gang: true, concurrency, needs, timeouts } };
}

function asFlow(plan: JobPlan, knobs: WorkKnobs, random: Random, isParent: boolean): JobPlan {
  const isUnique = random.chance(knobs.uniqueShare);
  const holds = !isUnique && random.chance(knobs.holdShare);
  const { spec } = plan;
  const keeping = isParent ? drawKeeping(spec, knobs, random) : withRate(spec, knobs, random);
  const change = (input: SimInput): SimInput => ({
    ...input,
    run: Math.min(input.run, 15_000),
    ...(isParent && input.n < 4 && { tree: random.hex(8) }),
    ...((isParent || holds) && random.chance(0.3) && { fail: random.between(1, 2) }),
  });
  return {
    ...plan,
    spec: {
      ...narrowed(keeping, knobs),
      after: spec.after.map((one) => (random.chance(0.5) ? { ...one, on: "ended" } : one)),
      ...(isParent && { retry: { ...spec.retry, attempts: random.between(1, 3) } }),
      ...(isUnique && {
        unique: random.pick(["main", "main", "docs"]),
        overlap: random.pick(overlaps),
      }),
      ...(holds && { onFailure: "ask" }),
    },
    parts: plan.parts.map((part) => part.map(change)),
  };
}

function narrowed(spec: JobSpec, { isNarrow }: WorkKnobs): JobSpec {
  const amounts = { ...spec.needs.amounts, cpu: 1_000 };
  return isNarrow ? { ...spec, needs: { ...spec.needs, amounts } } : spec;
}

/** Most jobs of a key name the same rate. The others change it, or name none. */
function withRate(spec: JobSpec, { rateShare }: WorkKnobs, random: Random): JobSpec {
  if (!random.chance(rateShare)) return spec;
  const rate = random.chance(0.8) ? { count: 1, perMs: 1_500 } : drawRate(random);
  const limit = random.pick([2, 100]);
  return { ...spec, concurrency: { key: "api", limit, ...(random.chance(0.9) && { rate }) } };
}

function drawKeeping(spec: JobSpec, { keepShare }: WorkKnobs, random: Random): JobSpec {
  if (!random.chance(keepShare)) return spec;
  if (random.chance(0.5))
    return { ...spec, concurrency: { key: random.pick(["k1", "k2"]), limit: 1 } };
  return { ...spec, needs: { ...spec.needs, amounts: { ...spec.needs.amounts, license: 1_000 } } };
}

/** Every attempt of a task does the same, except for the children that have the attempt in their inputs. */
export function drawSteps(tree: string, attempt: number, knobs: WorkKnobs): Step[] {
  const random = new Random(tree);
  const steps = Array.from({ length: random.between(1, 2) }, (_, step) => {
    const first = drawChild(random, `${tree}/${step}a`, attempt, knobs);
    if (random.chance(0.5)) return [first];
    return [
      first,
      random.chance(0.3) ? first : drawChild(random, `${tree}/${step}b`, attempt, knobs),
    ];
  });
  return attempt > 1 && random.chance(0.3) ? steps.toReversed() : steps;
}

function drawChild(random: Random, name: string, attempt: number, knobs: WorkKnobs): ChildPlan {
  const depth = name.split("/").length - 1;
  const isParent = depth < 3 && random.chance(0.3);
  const outlive = random.chance(0.1);
  const open = random.chance(0.25);
  const changes = random.chance(open ? 0.4 : 0.1);
  const shortMs = random.pick([0.04, 5, 1_500, 6_000]);
  const inputs = Array.from({ length: random.between(1, isParent ? 2 : 4) }, (_, n) => ({
    n,
    run: random.float() * shortMs + (changes && n > 0 ? attempt : 0),
    ...(isParent && { tree: `${name}${n}` }),
    ...(random.chance(0.15) && { fail: random.between(1, 2) }),
  }));
  const amounts = {
    cpu: random.pick([500, 1_000, 1_000, 2_000]),
    ...(random.chance(0.3) && { memory: 1_000 }),
  };
  const plain: JobSpec = {
    ...plainSpec,
    task: isParent ? "parent" : "child",
    queue: random.pick(queueNames),
    needs: { ...plainSpec.needs, amounts },
    retry: { ...plainSpec.retry, attempts: random.between(1, 3) },
    onFailure: random.chance(knobs.holdShare / 3) ? "ask" : "continue",
    delayMs: random.chance(0.1) ? 3_000 : 0,
  };
  const spec = drawKeeping(isParent ? plain : withRate(plain, knobs, random), knobs, random);
  const waits = random.pick(["with the submit", "by a request", "by a request", "never"] as const);
  const child: ChildPlan = {
    spec: narrowed(spec, knobs),
    parts: open ? inputs.map((input) => [input]) : [inputs],
    open,
    diesAfter: -1,
    body: changes && !open ? `${name}#${attempt}` : name,
    waits: outlive ? "never" : open && waits !== "never" ? "by a request" : waits,
    outlive,
    inheritsQueue: random.chance(0.7),
    isCaught: random.chance(0.5),
    isAfterSibling: random.chance(0.15),
  };
  return !isParent && random.chance(knobs.gangShare / 2) ? asGang(child, knobs, random) : child;
}
