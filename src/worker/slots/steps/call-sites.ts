// Tells the next branch of a limiter from a compensation that is not awaited (Q3).
//
// A limiter such as p-limit starts its next branch while an error is still on its way to fail the function. By order and
// timing, that is the same as `catch (error) { void refund(); throw error; }`. Only the stack differs: a branch is entered
// through the code that entered earlier ones. This is a heuristic, so it never decides whether a retry is safe. It only
// chooses between not beginning the call, and beginning it after the error has been made final.
//
// A sequential function's stacks are needed too, because a limiter of size 1 is sequential. Each costs about 10 µs.

interface Frame {
  /** The position of the call, and that of the function around it. */
  readonly site: string;
  readonly within: string;
  readonly offset: number;
}

const framesMax = 32;

type Member = (...given: never) => unknown;

/** The outermost member of `ctx` that is being executed. */
let entered: Member | undefined;

/** Marks a member of `ctx` as the boundary between the task's frames and Skein's own. */
export function entryPoint<Given extends unknown[], Result>(member: (...given: Given) => Result) {
  const entry = (...given: Given): Result => {
    const outer = entered;
    entered ??= entry;
    try {
      return member(...given);
    } finally {
      entered = outer;
    }
  };
  return entry;
}

export class CallSites {
  /** The distinct stacks in order of appearance, each with its innermost frame first. */
  readonly #stacks: (readonly Frame[])[] = [];
  readonly #indexOfStack = new Map<string, number>();
  readonly #indexOfCall = new Map<string, number>();
  #lastNew: string | undefined;

  /** Call this synchronously for every call of the function. */
  note(name: string): void {
    const stack = entered ? sitesBelow(entered).flatMap(frameOf) : [];
    const key = stack.map(({ site }) => site).join("\n");
    const known = this.#indexOfStack.get(key);
    const index = known ?? this.#stacks.push(stack) - 1;
    this.#lastNew = known === undefined ? name : undefined;
    this.#indexOfStack.set(key, index);
    this.#indexOfCall.set(name, index);
  }

  /** Whether the latest call, `name`, starts another branch like the one in which `failed` was made. */
  startsBranch(name: string, failed?: string): boolean {
    const stack = this.#stacks[this.#indexOfCall.get(name) ?? -1] ?? [];
    const root = stack.at(-1);
    // A deep stack may have lost its root.
    if (!root || stack.length > framesMax / 2) return false;
    // Code that first ran after the failed call's may be the `finally` of a branch that has succeeded.
    const last = this.#indexOfCall.get(failed ?? "") ?? Infinity;
    const others = this.#lastNew === name ? this.#stacks.slice(0, -1) : this.#stacks;
    const earlier = others.slice(0, last + 1).flat();
    const isKnown = (frame: Frame) => earlier.some(({ site }) => site === frame.site);
    const isInRoot = ({ within }: Frame) => within === root.within;
    const followsFailed = this.#stacks[last]?.some(
      (one) => isInRoot(one) && one.offset < root.offset,
    );
    if (isKnown(root) && !followsFailed) return true;
    // The innermost frame may be a helper that makes all calls.
    const shared = stack.slice(1, -1).filter(isKnown);
    // A function that made earlier calls has resumed in its handler, unless it is a pool that calls itself.
    return earlier.some(isInRoot) ? shared.some(isInRoot) : shared.length > 0;
  }
}

/** It is empty if `Error` is frozen. */
function sitesBelow(entry: Member): NodeJS.CallSite[] {
  const prepare: unknown = Reflect.get(Error, "prepareStackTrace");
  const limit = Error.stackTraceLimit;
  const holder: { stack?: NodeJS.CallSite[] | string } = {};
  try {
    Reflect.set(Error, "prepareStackTrace", (_: unknown, sites: unknown) => sites);
    Reflect.set(Error, "stackTraceLimit", framesMax);
    Error.captureStackTrace(holder, entry);
    return Array.isArray(holder.stack) ? holder.stack : [];
  } finally {
    Reflect.set(Error, "prepareStackTrace", prepare);
    Reflect.set(Error, "stackTraceLimit", limit);
  }
}

/** Omits the frames that unrelated calls have in common: those of the runtime, and of awaiting functions. */
function frameOf(frame: NodeJS.CallSite): Frame[] {
  // Bun has only a part of V8's interface. Without frames, no call counts as a branch.
  if (!Reflect.has(frame, "getEnclosingLineNumber")) return [];
  const file = frame.isAsync() ? undefined : frame.getFileName();
  if (!file || file.startsWith("node:")) return [];
  const within = `${file}:${frame.getEnclosingLineNumber()}:${frame.getEnclosingColumnNumber()}`;
  const offset = frame.getPosition();
  return [{ site: `${file}:${offset}`, within, offset }];
}
