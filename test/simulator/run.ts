// One seed from beginning to end, as the command and the tests run it.

import { asError } from "../../src/lib/as-error.ts";
import { applyLimits } from "./knobs.ts";
import { endAlertsSoon } from "./alerts.ts";
import { World } from "./world.ts";

export interface RunResult {
  readonly seed: number;
  /** Undefined if the run passed. */
  readonly failure: Error | undefined;
  readonly steps: number;
  readonly batches: number;
  readonly explained: number;
  readonly virtualMs: number;
  readonly traceHash: string;
  readonly profile: string;
  /** The number of terms, and whether a master detected a damaged journal. */
  readonly terms: number;
  readonly damaged: boolean;
  readonly reads: number;
  /** How often a job was packed. */
  readonly packed: number;
  /** Frames of orders that workers refused, because they were of an old term. */
  readonly staleOrders: number;
  /** How often each situation with blobs arose. */
  readonly blobs: Readonly<Record<string, number>>;
  /** The same for machines that are destroyed, and clocks that jump. */
  readonly places: Readonly<Record<string, number>>;
  /** The same for services. */
  readonly services: Readonly<Record<string, number>>;
  /** The same for flows, rates, gangs and schedules. */
  readonly work: Readonly<Record<string, number>>;
  /** The same for shared slots. */
  readonly sharing: Readonly<Record<string, number>>;
  /** The same for the jobs of an app. */
  readonly apps: Readonly<Record<string, number>>;
  /** The same for hosted workers. */
  readonly hosted: Readonly<Record<string, number>>;
  /** The same for the store. */
  readonly objects: Readonly<Record<string, number>>;
  /** How many alerts began, ended, and were ended by a later leader. */
  readonly alerts: Readonly<Record<string, number>>;
  /** Which fault never healed, and what came of it. */
  readonly stalls: Readonly<Record<string, number>>;
  readonly tail: readonly string[];
}

export interface RunOptions {
  readonly verbose?: boolean;
  readonly tailLines?: number;
}

/** For the seeds without an app. */
export function runSeed(seed: number, options: RunOptions = {}): RunResult {
  const { world, end } = begin(seed, options);
  try {
    world.run();
  } catch (error) {
    return end(asError(error));
  }
  return end(undefined);
}

/** A seed changes the limits of this thread, so only one may run at a time. */
export async function runAnySeed(seed: number, options: RunOptions = {}): Promise<RunResult> {
  const { world, end } = begin(seed, options);
  return end(await world.runWithPromises().then(() => undefined, asError));
}

function begin(seed: number, options: RunOptions) {
  const world = new World(seed);
  world.timeline.verbose = options.verbose ?? false;
  const restores = [applyLimits(world.knobs.limits), endAlertsSoon()];
  const end = (failure: Error | undefined): RunResult => {
    for (const restore of restores) restore();
    return { seed, failure, ...factsOf(world, options) };
  };
  return { world, end };
}

function factsOf(world: World, options: RunOptions): Omit<RunResult, "seed" | "failure"> {
  return {
    steps: world.timeline.steps,
    batches: world.store.head.index,
    explained: world.checker.explained,
    virtualMs: world.timeline.now,
    traceHash: world.timeline.traceHash,
    profile: world.knobs.profile,
    terms: world.checker.shadow.term,
    damaged: world.damage?.met === true,
    reads: world.replicas.reads,
    packed: world.packer.count,
    staleOrders: world.obedience.refused,
    blobs: world.data?.counts ?? {},
    places: world.data?.places?.counts ?? {},
    services: world.services?.counts ?? {},
    work: { ...world.work?.counts, ...world.builds?.counts, ...world.memory?.counts },
    sharing: world.sharing?.counts ?? {},
    apps: {
      ...world.apps?.counts,
      ...world.apps?.undos?.checker.counts,
      ...world.apps?.rooms?.counts,
      ...world.apps?.topics?.counts,
      ...world.apps?.limits?.counts,
      ...world.apps?.erasures?.counts,
    },
    hosted: world.hosts?.counts ?? {},
    objects: world.objects?.counts ?? {},
    alerts: world.alerts?.counts ?? {},
    stalls: world.stalls?.counts ?? {},
    tail: world.timeline.tail(options.tailLines ?? 60),
  };
}

export function failureText(result: RunResult): string {
  const { seed, failure, tail, profile } = result;
  const cause = failure?.cause instanceof Error ? `\n${failure.cause.stack ?? ""}` : "";
  return `${tail.join("\n")}\n\n${failure?.stack ?? ""}${cause}\nSEED=${seed} (${profile}): npm run sim -- --seed ${seed} --trace`;
}
