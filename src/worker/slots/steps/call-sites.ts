// Tells the next branch of a limiter from a compensation that is not awaited (Q3).
//
// A limiter such as p-limit starts its next branch while an error is still on its way to fail the function. By order and
// timing, that is the same as `catch (error) { void refund(); throw error; }`. Only the stack differs: a branch is entered
// through the code that entered earlier ones. This is a heuristic, so it never decides whether a retry is safe. It only
// chooses between not beginning the call, and beginning it after the error has been made final.
//
// Reading a stack costs far more than capturing it, so a sequential function's are read only after an error. They must
// still be captured, because a limiter of size 1 is sequential too.

interface Frame {
  /** The position of the call, and that of the function around it. */
  readonly site: string;
  readonly within: string;
  readonly offset: number;
}

const framesMax = 32;
/** An unread stack keeps its functions alive, so only the latest are kept. */
const unreadMax = 64;

type Member = (...given: never) => unknown;
type Capture = { stack?: NodeJS.CallSite[] | string };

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
  readonly #unread: { readonly name: string; readonly capture: Capture }[] = [];
  #hasDiscarded = false;
  /** The order of the stacks up to this index is unknown, because their first appearances may have been discarded. */
  #lastUnordered = -1;

  /** Call this synchronously for every call of the function. */
  note(name: string, isConcurrent: boolean): void {
    if (!entered) return;
    if (this.#unread.push({ name, capture: captureBelow(entered) }) > unreadMax) {
      this.#unread.shift();
      this.#hasDiscarded = true;
    }
    if (isConcurrent) this.#readAll();
  }

  /** Call this when the function is abandoned, so that it can be garbage collected. */
  release(): void {
    this.#unread.length = 0;
  }

  #readAll(): void {
    for (const { name, capture } of this.#unread.splice(0)) {
      if (this.#hasDiscarded) this.#lastUnordered = this.#stacks.length - 1;
      this.#add(name, sitesOf(capture).flatMap(frameOf));
    }
    this.#hasDiscarded = false;
  }

  #add(name: string, stack: readonly Frame[]): void {
    const key = stack.map(({ site }) => site).join("\n");
    const known = this.#indexOfStack.get(key);
    const index = known ?? this.#stacks.push(stack) - 1;
    this.#lastNew = known === undefined ? name : undefined;
    this.#indexOfStack.set(key, index);
    this.#indexOfCall.set(name, index);
  }

  /** Whether the latest call, `name`, starts another branch like the one in which `failed` was made. */
  startsBranch(name: string, failed?: string): boolean {
    this.#readAll();
    const stack = this.#stacks[this.#indexOfCall.get(name) ?? -1] ?? [];
    const root = stack.at(-1);
    // A deep stack may have lost its root.
    if (!root || stack.length > framesMax / 2) return false;
    // Code that first ran after the failed call's may be the `finally` of a branch that has succeeded.
    const last = this.#indexOfCall.get(failed ?? "") ?? Infinity;
    const others = this.#lastNew === name ? this.#stacks.slice(0, -1) : this.#stacks;
    const earlier = others.slice(0, Math.max(last, this.#lastUnordered) + 1).flat();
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

function captureBelow(entry: Member): Capture {
  const limit = Error.stackTraceLimit;
  const capture = {};
  Reflect.set(Error, "stackTraceLimit", framesMax);
  Error.captureStackTrace(capture, entry);
  Reflect.set(Error, "stackTraceLimit", limit);
  return capture;
}

/** V8 formats a stack when it is first read. The result is empty if `Error` is frozen. */
function sitesOf(capture: Capture): NodeJS.CallSite[] {
  const prepare: unknown = Reflect.get(Error, "prepareStackTrace");
  try {
    Reflect.set(Error, "prepareStackTrace", (_: unknown, sites: unknown) => sites);
    return Array.isArray(capture.stack) ? capture.stack : [];
  } finally {
    Reflect.set(Error, "prepareStackTrace", prepare);
  }
}

/** Omits the frames that unrelated calls have in common: those of the runtime, and of awaiting functions. */
function frameOf(frame: NodeJS.CallSite): Frame[] {
  const file = frame.isAsync() ? undefined : frame.getFileName();
  if (!file || file.startsWith("node:")) return [];
  const within = `${file}:${frame.getEnclosingLineNumber()}:${frame.getEnclosingColumnNumber()}`;
  const offset = frame.getPosition();
  return [{ site: `${file}:${offset}`, within, offset }];
}
