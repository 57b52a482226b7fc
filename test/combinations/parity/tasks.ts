// Turns a program into a task that notes all that it can observe.

import { isDeepStrictEqual } from "node:util";
import { defineTask } from "../../../src/sdk/define-task.ts";
import type { TaskContext } from "../../../src/sdk/task-context.ts";
import type { Task } from "../../../src/sdk/task.ts";
import { exempt } from "../../exemptions.ts";
import { pause } from "../virtual-time.ts";
import type { Call, Program, Race, Step } from "./programs.ts";

/** What each step and each undo has seen, in the order of its calls. */
export type Observations = Record<string, unknown[]>;

type Context = TaskContext<undefined>;

interface Scope {
  readonly ctx: Context;
  readonly seen: Observations;
  /** A step beside another one takes longer, so that their order does not depend on the network. */
  readonly workMs: number;
}

/** The argument of a step's function. Only a step with `once` can withdraw. */
interface Own {
  readonly signal: AbortSignal;
  readonly noEffect?: (error: unknown) => unknown;
}

const workMs = 200;

interface Tasks {
  readonly task: Task<null, unknown>;
  /** This includes the tasks of its children. */
  readonly all: readonly Task<null, unknown>[];
}

export function taskOf(
  { name, retry, calls }: Program,
  seen: Observations,
  isChild = false,
): Tasks {
  const children = new Map<Call, Task<null, unknown>>(
    calls.flatMap((call) =>
      call.kind === "invoke" ? [[call, taskOf(call.child, seen, true).task]] : [],
    ),
  );
  const make = (call: Call, ctx: Context): Promise<unknown> => {
    if (call.kind === "step") return runStep(call, { ctx, seen, workMs });
    if (call.kind === "race") return runRace(call, { ctx, seen, workMs });
    if (call.kind === "sleep") return ctx.sleep(call.name, "6s").then(() => "slept");
    if (call.kind === "parallel") {
      const scopeOf = (i: number) => ({ ctx, seen, workMs: workMs * (1 + 4 * i) });
      return Promise.all(call.steps.map((step, i) => runStep(step, scopeOf(i))));
    }
    const child = children.get(call);
    if (!child) throw new Error(`${call.child.name} has no task`);
    return ctx.invoke(child.name, child, null).catch((error: unknown) => Object(error).code);
  };
  const task: Task<null, unknown> = defineTask({
    name,
    retry,
    async run(_input: null, ctx: Context) {
      const outcomes: unknown[] = [];
      for (const call of calls) outcomes.push(await make(call, ctx));
      return outcomes;
    },
    async undo(_input, ctx: Context, { mayHaveRun, values, error }) {
      const undone = {
        mayHaveRun: calls.flatMap(onceSteps).filter(mayHaveRun),
        values: { ...values },
        error: error?.message,
      };
      // A cluster may replay a function more often, so only what differs from the last run is noted.
      const runs = (seen[`${name}/undo`] ??= []);
      if (!isDeepStrictEqual(runs.at(-1), undone)) runs.push(undone);
      // A child's failed undo fails only the test, and not its parent on a cluster.
      for (const call of isChild ? [] : calls)
        if (call.kind === "step") await runStep(inUndo(call), { ctx, seen, workMs });
    },
  });
  return { task, all: [task, ...children.values()] };
}

/** The same step with a script of its own, so that its error may end the undo. */
function inUndo({ name, nested, ...step }: Step): Step {
  return { ...step, name: `${name}-undo`, ...(nested && { nested: inUndo(nested) }) };
}

function onceSteps(call: Call): string[] {
  if (call.kind === "step")
    return [...(call.isOnce ? [call.name] : []), ...(call.nested ? onceSteps(call.nested) : [])];
  if (call.kind === "race") return onceSteps(call.step);
  return call.kind === "parallel" ? call.steps.flatMap(onceSteps) : [];
}

async function runRace({ step, rival, rivalMs, afterwards }: Race, scope: Scope): Promise<unknown> {
  const { ctx } = scope;
  const [name, timeout] = [`${step.name}-rival`, `${rivalMs}ms`] as const;
  const tries = runStep(step, scope);
  const wait: Promise<unknown> =
    rival === "sleep" ? ctx.sleep(name, timeout) : ctx.waitFor(name, { timeout });
  const winner = await Promise.race([tries, wait.then(() => rival)]);
  // Otherwise, whether the undo sees the wait's end would depend on the duration of the later steps.
  if (winner !== rival) await wait;
  if (afterwards === "throws" && winner === rival)
    throw Object.assign(new Error(`${step.name} is too late`), { final: true });
  return [
    winner,
    await (afterwards === "stops" && winner === rival ? ctx.stopWaiting(step.name) : tries),
  ];
}

async function runStep(step: Step, scope: Scope): Promise<unknown> {
  const { name, retry, isOnce, isTimed, isCaught } = step;
  const timeout = isTimed ? 2 * scope.workMs : undefined;
  const options = isOnce ? ({ once: true, timeout, retry } as const) : { retry, timeout };
  try {
    return await scope.ctx.step(name, (own) => act(step, scope, own), options);
  } catch (error) {
    if (!isCaught) throw error;
    const { name: type, message, code } = Object(error);
    return `${type} ${code}: ${message}`;
  }
}

async function act(step: Step, scope: Scope, own: Own): Promise<unknown> {
  const { ctx, seen } = scope;
  const calls = (seen[step.name] ??= []);
  const does = step.script[calls.length] ?? "returns";
  const hasDeferred = step.script[calls.length - 1]?.endsWith("defers") === true;
  const mayDiffer = hasDeferred && scope.workMs > workMs && !step.retry;
  const failures = exempt("backoff in runTask", mayDiffer) ? undefined : ctx.failures;
  const call = { does, isLast: ctx.isLastAttempt, failures };
  const text = `${step.name} #${calls.push(call)}`;
  const inner = step.nested && (await runStep(step.nested, scope));
  const watched = does.endsWith("late") ? own.signal : undefined;
  await pause(watched || does === "returns blindly" ? 2 * scope.workMs + 50 : scope.workMs);
  if (watched) Object.assign(call, { isAborted: watched.aborted });
  if (does.startsWith("returns")) return inner === undefined ? text : [text, inner];
  const error = does.endsWith("defers") ? ctx.retryAfter("50ms") : new Error(text);
  if (does.endsWith("finally")) Object.assign(error, { final: true });
  throw does.startsWith("withdraws") ? own.noEffect?.(error) : error;
}
