// Draws durable functions as trees, and interprets them. Nothing here knows Skein: the reference and the subject each
// supply the calls. Whether a program follows docs/steps.md depends on how those make its reads (reads.ts).

import pLimit from "p-limit";
import type { Random } from "../simulator/random.ts";

export const hour = 3_600_000;
/** The tries of each step. */
export const attempts = 3;

const quickLeaves = [
  "step",
  "read",
  "read",
  "cachedRead",
  "flaky",
  "nested",
  "nap",
  "readEvent",
] as const;
const slowLeaves = ["sleep", "event", "earlyEvent", "signalledRead", "stop", "outage"] as const;
const quickPairs = ["sequence", "sequence", "all", "loop", "catch", "closeRace"] as const;
const slowPairs = ["wideRace", "wideRace", "openWait", "sideBranch", "polling"] as const;
const backoffLeaves = ["ownRetry", "nestedRetry", "deadline", "stoppedInTime"] as const;
const limiters = ["ownLimiter", "sharedLimiter"] as const;
const parents = ["invoke", "invokeAll"] as const;

type Leaf = (typeof quickLeaves | typeof slowLeaves | typeof backoffLeaves)[number];
type Pair =
  | (typeof quickPairs | typeof slowPairs | typeof parents | typeof limiters)[number]
  | "besideBackoff";

export type Program =
  | { readonly kind: Leaf }
  | { readonly kind: Pair; readonly a: Program; readonly b: Program };

export interface Limits {
  /** It ends within minutes, so it wins against a wait of hours. */
  readonly isQuick?: boolean;
  /** Nobody may await it at once, or somebody may catch its error, so it must not fail for good. */
  readonly isAside?: boolean;
  readonly hasNoReads?: boolean;
  /** A child ends too soon to outlast a child of its own that has lost a race. */
  readonly isChild?: boolean;
  readonly hasNoChildren?: boolean;
  /** At most one racer reads, and none is polled. The pinned seeds with deploys were drawn so. */
  readonly hasOneReader?: boolean;
  readonly hasLimiters?: boolean;
  readonly isSequential?: boolean;
  /** Its steps may have their own retries, whose backoffs race with other calls. */
  readonly hasBackoffs?: boolean;
}

const concurrent = new Set<string>([
  ...slowPairs,
  ...limiters,
  "all",
  "closeRace",
  "stop",
  "signalledRead",
  "deadline",
  "stoppedInTime",
  "besideBackoff",
]);

export function drawProgram(random: Random, depth: number, limits: Limits = {}): Program {
  const { isQuick, isAside, hasNoReads, isSequential } = limits;
  const isAllowed = (kind: string) =>
    !(isAside && kind === "outage") &&
    !(limits.hasOneReader && kind === "polling") &&
    !(limits.isChild && kind === "readEvent") &&
    !(hasNoReads && /read/i.test(kind)) &&
    !(isSequential && concurrent.has(kind));
  if (depth === 0) {
    const leaves = isQuick ? quickLeaves : [...quickLeaves, ...slowLeaves];
    const retrying = backoffLeaves.filter(
      (one) => limits.hasBackoffs && !(isQuick && one === "deadline"),
    );
    return { kind: random.pick([...leaves, ...retrying].filter(isAllowed)) };
  }
  const pairs = [
    ...quickPairs,
    ...(limits.hasNoChildren ? [] : parents),
    ...(isQuick ? [] : slowPairs),
    ...(limits.hasBackoffs ? (["besideBackoff"] as const) : []),
    ...(limits.hasLimiters ? limiters : []),
  ];
  const kind = random.pick(pairs.filter(isAllowed));
  const draw = (more: Limits) =>
    drawProgram(random, random.between(0, depth - 1), { ...limits, ...more });
  const racer = { isQuick: true, isAside: true };
  switch (kind) {
    case "closeRace": {
      const close = { ...racer, hasNoChildren: limits.isChild === true };
      const isPlain = hasNoReads === true || limits.hasOneReader === true;
      return { kind, a: draw(close), b: draw({ ...close, hasNoReads: isPlain }) };
    }
    case "wideRace":
    case "openWait":
    case "polling":
      return { kind, a: draw(racer), b: draw(racer) };
    // A read that the failure interrupts continues early only if its process survives.
    case "besideBackoff":
      return { kind, a: draw({ ...racer, hasNoReads: true }), b: draw({}) };
    case "invoke":
    case "invokeAll":
      return { kind, a: draw({ ...racer, isChild: true }), b: draw({ ...racer, isChild: true }) };
    // A limiter begins its next branch after a failure, which makes that failure final.
    case "ownLimiter":
    case "sharedLimiter":
      return { kind, a: draw({ isAside: true }), b: draw({ isAside: true }) };
    case "sideBranch":
    case "catch":
      return { kind, a: draw({ isAside: true }), b: draw({}) };
    case "sequence":
    case "all":
    case "loop":
      return { kind, a: draw({}), b: draw({}) };
  }
}

/** What a step's function does. */
export interface Act {
  /** An effect that must have happened before. */
  readonly after: string | undefined;
  /** It throws a retryable error this many times. With `outage`, the subject may fail for good until a retry. */
  readonly failures?: number;
  readonly outage?: boolean;
  /** An event that somebody sends an hour after the effect. */
  readonly sends?: string;
  readonly nested?: string;
  /** What the nested step does. */
  readonly inner?: Act;
  /** The backoff of its own retry policy. */
  readonly backoffMs?: number;
}

export class Declined extends Error {
  readonly response = { status: 402 };
}

export interface Calls {
  step(name: string, act: Act): Promise<string>;
  read(id: string, kind?: "cached" | "signalled"): Promise<unknown>;
  /** Calls `act` under a limiter that other jobs of the process may use too. */
  limit<T>(act: () => Promise<T>): Promise<T>;
  sleep(name: string, ms: number): Promise<unknown>;
  waitFor(name: string, ms: number): Promise<unknown>;
  stopWaiting(name: string): Promise<unknown>;
  invoke(name: string, children: readonly Child[]): Promise<unknown>;
  /** Resolves to the index of the winner. */
  race(id: string, racers: readonly Promise<unknown>[]): Promise<number>;
  /** Handles the rejection of a promise that is awaited only later. */
  leave(promise: Promise<unknown>): void;
}

export interface Child {
  readonly program: Program;
  readonly id: string;
}

/** The events that are sent before the job starts. */
export function earlyEvents(program: Program, id = "n"): string[] {
  if (!("a" in program))
    return program.kind === "earlyEvent" || program.kind === "readEvent" ? [id] : [];
  const second = program.kind === "loop" ? program.a : program.b;
  return [...earlyEvents(program.a, `${id}a`), ...earlyEvents(second, `${id}b`)];
}

/** What makes the task's next calls depend on the time at which this call ends, if anything. */
export function rivalOf(program: Program, name: string): "racer" | "loop" | undefined {
  let [node, isRacer] = [program, false];
  for (const letter of name.replace(/^n| .*/g, "")) {
    if (!("a" in node)) break;
    isRacer = !node.kind.startsWith("invoke") && (isRacer || node.kind === "closeRace");
    node = letter === "b" && node.kind !== "loop" ? node.b : node.a;
  }
  if (node.kind === "polling") return "loop";
  return isRacer ? "racer" : undefined;
}

/** The last wait outlasts every loser of a race, so that all effects can be compared. */
export async function runProgram({ program, id }: Child, calls: Calls): Promise<unknown> {
  const result = await run(program, id, calls, undefined);
  await calls.sleep(`${id} end`, id === "n" ? 99 * hour : 600_000);
  return result;
}

function run(
  program: Program,
  id: string,
  calls: Calls,
  after: string | undefined,
): Promise<unknown> {
  if (!("a" in program)) return leaves[program.kind](id, calls, after);
  const a = (before = after) => run(program.a, `${id}a`, calls, before);
  const b = (before = after, which = program.b) => run(which, `${id}b`, calls, before);
  return pairs[program.kind]({ id, calls, after, a, b, program });
}

const leaves: Record<
  Leaf,
  (id: string, calls: Calls, after: string | undefined) => Promise<unknown>
> = {
  step: (id, calls, after) => calls.step(id, { after }),
  flaky: (id, calls, after) => calls.step(id, { after, failures: attempts - 1 }),
  ownRetry: (id, calls, after) =>
    calls.step(id, { after, failures: attempts - 1, backoffMs: 7_000 }),
  nestedRetry: (id, calls, after) =>
    calls.step(id, {
      after,
      nested: `${id} inner`,
      inner: { after, failures: 1, backoffMs: 7_000 },
    }),
  async deadline(id, calls, after) {
    const charge = calls.step(id, { after, failures: Infinity, backoffMs: 5 * hour });
    await Promise.race([charge, calls.sleep(`${id} deadline`, hour)]);
    return calls.stopWaiting(id);
  },
  async stoppedInTime(id, calls, after) {
    const running = calls.step(id, { after, backoffMs: hour });
    return [await calls.stopWaiting(id), await running];
  },
  outage: (id, calls, after) => calls.step(id, { after, outage: true }),
  nested: (id, calls, after) => calls.step(id, { after, nested: `${id} inner` }),
  read: (id, calls, after) => calls.read(id).then(() => calls.step(id, { after })),
  cachedRead: (id, calls, after) => calls.read(id, "cached").then(() => calls.step(id, { after })),
  signalledRead: (id, calls, after) =>
    calls.read(id, "signalled").then(() => calls.step(id, { after })),
  nap: (id, calls) => calls.sleep(id, 3_000),
  sleep: (id, calls) => calls.sleep(id, 50 * hour),
  earlyEvent: (id, calls) => calls.waitFor(id, hour),
  readEvent: (id, calls) => calls.read(id).then(() => calls.waitFor(id, hour)),
  async event(id, calls, after) {
    await calls.step(`${id} ask`, { after, sends: id });
    return calls.waitFor(id, 9 * hour);
  },
  /** The event comes at about the time at which it loses. Whoever has it last makes the one refund. */
  async stop(id, calls, after) {
    await calls.step(`${id} ask`, { after, sends: `${id} paid` });
    await Promise.race([calls.waitFor(`${id} paid`, 20 * hour), calls.sleep(id, hour)]);
    if (await calls.stopWaiting(`${id} paid`)) await calls.step(`${id} paid refund`, { after });
  },
};

interface Parts {
  readonly id: string;
  readonly calls: Calls;
  readonly after: string | undefined;
  readonly program: Program & { readonly kind: Pair };
  readonly a: (after?: string) => Promise<unknown>;
  readonly b: (after?: string, which?: Program) => Promise<unknown>;
}

const pairs: Record<Pair, (parts: Parts) => Promise<unknown>> = {
  async sequence({ id, calls, after, a, b }) {
    return [await a(), await b(await calls.step(id, { after }))];
  },
  all: ({ a, b }) => Promise.all([a(), b()]),
  ownLimiter({ id, calls, after, a, b }) {
    const step = (name: string) => () => calls.step(`${id} ${name}`, { after });
    return pLimit(2).map([a, step("first"), b, step("last")], (branch) => branch());
  },
  sharedLimiter({ id, calls, after, a, b }) {
    const step = (name: string) => calls.limit(() => calls.step(`${id} ${name}`, { after }));
    return Promise.all([a().then(() => step("first")), step("last").then(() => b())]);
  },
  loop: async ({ a, b, after, program }) => [await a(), await b(after, program.a)],
  async catch({ id, calls, after, a, b }) {
    const first = await a();
    try {
      return await calls.step(id, { after, failures: Infinity });
    } catch (error) {
      if (!(error instanceof Declined && error.response.status === 402)) throw error;
      return [first, error.message, await b(id)];
    }
  },
  async closeRace({ id, calls, after, a, b }) {
    const winner = await calls.race(id, [a(), b()]);
    return calls.step(`${id} won by ${winner}`, { after });
  },
  async wideRace({ id, calls, after, a }) {
    const late = calls.waitFor(id, 20 * hour).then(() => "late");
    const winner = await Promise.race([late, a().then(() => "done")]);
    return calls.step(`${id} ${winner}`, { after });
  },
  async besideBackoff({ id, calls, after, a, b }) {
    calls.leave(calls.step(id, { after, failures: Infinity, backoffMs: 5 * hour }).catch(() => {}));
    return [await a(), await calls.stopWaiting(id), await b()];
  },
  async openWait({ id, calls, after, a }) {
    const answer = calls.waitFor(id, 20 * hour);
    await calls.read(id, "signalled");
    await a();
    await calls.step(`${id} ask`, { after, sends: id });
    return answer;
  },
  async sideBranch({ id, calls, after, a }) {
    const asked = calls
      .read(id, "signalled")
      .then(() => calls.step(`${id} ask`, { after, sends: id }));
    const aside = asked.then(a);
    calls.leave(aside);
    return [await calls.waitFor(id, 20 * hour), await aside];
  },
  /** Each sleep is shorter than the reads, which a suspension makes begin again. */
  async polling({ id, calls, after }) {
    let isDone = false;
    const reads = calls.read(id).then(() => calls.read(`${id} second`));
    const work = reads.then(() => calls.step(id, { after })).then(() => (isDone = true));
    calls.leave(work);
    // oxlint-disable-next-line no-unmodified-loop-condition
    for (let round = 0; !isDone; round++) await calls.sleep(`${id} poll ${round}`, 4_000);
    return work;
  },
  invoke: ({ id, calls, program }) => calls.invoke(id, [{ program: program.a, id: `${id}a` }]),
  invokeAll: ({ id, calls, program: { a, b } }) =>
    calls.invoke(
      id,
      [a, b, a].map((program, i) => ({ program, id: `${id}${"abc"[i]}` })),
    ),
};
