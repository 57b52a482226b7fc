// One attempt of a named job. Its steps and waits are the slot's real `StepRun`, which talks to the real route over
// its worker's wires. It goes on until its slot ends it, even if the masters have given it up.

import { namedSpec } from "../../../src/core/apps/named-spec.ts";
import type { AttemptName } from "../../../src/core/flows/flow.ts";
import { handleAttemptSteps } from "../../../src/master/api/steps/attempt.ts";
import { propose, toError } from "../../../src/master/deciding/loop/propose.ts";
import {
  isRetryAfter,
  RetryAfter,
  type RetryAfterOptions,
} from "../../../src/options/retry-after.ts";
import { SkeinError } from "../../../src/protocol/errors.ts";
import { limits } from "../../../src/protocol/limits.ts";
import { endReasons } from "../../../src/protocol/model.ts";
import { stepLabel, type FollowUp } from "../../../src/protocol/model/steps.ts";
import type { SlotAttempt } from "../../../src/worker/slots/executor.ts";
import { errorFields } from "../../../src/worker/outcomes/error-fields.ts";
import { isFinalError } from "../../../src/worker/outcomes/task-errors.ts";
import type { Invocation, StepAnswer, FunctionEnd } from "../../../src/worker/steps/step-port.ts";
import type { StepPort, StepRequest } from "../../../src/worker/steps/step-port.ts";
import { droppedTries } from "../../../src/worker/steps/step-texts.ts";
import { StepRun } from "../../../src/worker/steps/step-run.ts";
import { partInput } from "../clients.ts";
import type { SimInput } from "../executor.ts";
import type { Process } from "../process.ts";
import type { SimApps } from "../world.ts";
import { SimCaller } from "./caller.ts";
import { callOf } from "./context.ts";
import { drawStages, type Act, type Stage } from "./plans.ts";
import { Bursts } from "../../../src/worker/steps/bursts.ts";
import type { Halt } from "../../../src/worker/steps/step-halts.ts";
import type { Use } from "./call-limits.ts";

export interface FlowOptions {
  readonly given: SlotAttempt;
  readonly input: SimInput;
  readonly node: string;
  readonly process: Process;
  /** The version of the app that the slot has loaded. */
  readonly code: string;
  readonly isRunning: () => boolean;
  readonly followUp: (followUp: FollowUp) => void;
  readonly loadChanged: () => void;
  /** `value` is the JSON of an error or a suspension. */
  readonly done: (code: number, value?: string) => void;
}

/** The route's long poll uses the system's timers, so an attempt asks again at this pace instead. */
const pollMs = 400;
/** The refusals that a correct cluster has for an attempt. */
const expected = new Set(["attempt_over", "archive_gone", "unknown_task", "key_expired"]);

export class SimFlow {
  readonly #apps: SimApps;
  readonly #o: FlowOptions;
  readonly #name: AttemptName;
  readonly #caller: SimCaller;
  readonly #run: StepRun;
  readonly #bursts = new Bursts();
  #submits = 0;
  /** The calls that the function may have left behind, in a race or beside a caught error. */
  readonly #unawaited: string[] = [];

  constructor(apps: SimApps, options: FlowOptions) {
    const { job, task, attempt } = options.given;
    let failures = options.given.failures ?? 0;
    this.#apps = apps;
    this.#o = options;
    this.#name = { job: job.number, task, attempt };
    this.#caller = new SimCaller(apps, options.node, (ms) => this.#pause(ms));
    const after = (ms: number, fire: () => void) =>
      options.process.clock.after(ms, () => void (options.isRunning() && fire()));
    this.#run = new StepRun({
      port: this.#port(),
      bursts: this.#bursts,
      hasHistory: attempt > 1,
      timers: { soon: (fire) => void after(0, fire), after },
      encode: (value) => JSON.stringify(value),
      decode: (json): unknown => JSON.parse(json),
      code: options.code,
      finalErrors: [],
      attemptsMax: job.attemptsMax,
      lingerMs: () => limits.stepLingerMs,
      quietMs: limits.stepQuietMs,
      warn: (text) => this.#warned(text),
      onFail: (error) => apps.world.fail(`a function keeps calling after ${String(error)}`),
      onLate: (name) => this.#followUp("late", name),
      isLast: () => failures + 1 >= (job.attemptsMax ?? Infinity),
      onProgress: () => void (failures = 0),
      onHalt: (halt) => after(0, () => this.#halted(halt)),
    });
  }

  /** These functions have no read beside a wait. The follow-up is sometimes lost or wrong, which costs an attempt. */
  #halted({ code, value, isProvisional }: Halt): void {
    const { random } = this.#apps;
    this.#o.done(code, value);
    if (!isProvisional || random.float() < 0.05) return;
    const kind = random.float() < 0.9 ? "idle" : "unconfirmed";
    const ms = random.float() * 10_000;
    this.#o.process.clock.after(ms, () => this.#followUp(kind, ""));
  }

  /** If the function throws, a step that was left behind loses its remaining tries, and the slot says so (Q23). */
  #warned(text: string): void {
    if (this.#unawaited.some((name) => text === droppedTries(name))) return;
    this.#apps.world.fail(`a function that keeps the rules is warned: ${text}`);
  }

  #followUp(kind: FollowUp["kind"], name: string): void {
    this.#o.followUp({ ...this.#name, kind, name });
  }

  async run(): Promise<void> {
    const own = this.#apps.limits?.ownUses(this.#o) ?? [];
    const endCall = this.#apps.limits?.call(this.#o, own);
    // A slot does this after `sendingMs`.
    if (own.some(({ limit }) => limit.rate)) void this.#pause(250).then(() => this.#run.noteSent());
    const end = await this.#function().then(
      (): FunctionEnd => ({ value: true }),
      (error: unknown) => ({ error }),
    );
    const failure = await this.#run.finish(end).then(
      () => undefined,
      (error: unknown) => this.#failureOf(error),
    );
    endCall?.();
    await this.#pause(0);
    this.#o.done(failure?.code ?? 0, failure?.value);
  }

  #failureOf(error: unknown): { code: number; value: string } {
    if (this.#run.verdictOn(error) instanceof SkeinError)
      this.#apps.world.fail(`Q35: a function that keeps the rules is refused: ${String(error)}`);
    const name = error instanceof Error ? error.name : "";
    const isKnown = ["Planned", "RetryAfter", "SkeinError"].includes(name);
    if (!isKnown) this.#apps.world.fail(`a function throws ${String(error)}`, error);
    const usual = isFinalError(error, []) ? endReasons.finalError : endReasons.error;
    const { code } = isRetryAfter(error) ? endReasons.retryLater : usual;
    return { code, value: JSON.stringify({ name, message: "it failed", ...errorFields(error) }) };
  }

  // ── the user's function ────────────────────────────────────────────────────────────────

  async #function(): Promise<void> {
    const { input, given } = this.#o;
    // The job of a hook has no plan of its own.
    const stages = drawStages(input.flow ?? given.job.id, input.isChild ?? !input.flow);
    await this.#pause(this.#apps.random.float() * 50);
    const { rooms } = this.#apps;
    if (rooms) await rooms.feed(this.#o, (ms) => this.#pause(ms));
    this.#bursts.open();
    const steps: Promise<void>[] = [];
    for (const { acts, isRace, isCaught } of stages) {
      if (isRace || isCaught) this.#unawaited.push(...acts.map(({ name }) => name));
      const all = acts.map((act) => this.#act(act));
      steps.push(...all.filter((_, i) => acts[i]?.kind === "step"));
      await (isRace ? Promise.race(all) : Promise.all(all)).catch((error: unknown) => {
        if (!isCaught) throw error;
      });
    }
    // A function must not return while a step that has lost a race has tries left (Q23).
    await Promise.allSettled(steps);
  }

  async #act(act: Stage["acts"][number]): Promise<void> {
    const { name } = act;
    const run = this.#run;
    const uses = this.#apps.limits?.usesOf(this.#o, name);
    const value = await (act.kind === "step"
      ? run.step(name, () => this.#effect(name, act, uses), uses && { uses })
      : act.kind === "invoke"
        ? run.invoke({ name, task: act.task, input: null, options: {}, isMany: false })
        : run.wait(act.kind, name, act.ms));
    this.#apps.checker.steps.returned(this.#name, { name, kind: act.kind, value });
  }

  /** Each run returns another value, so a value shows which run was recorded. */
  async #effect(
    name: string,
    { ms, fails, how }: Act & { kind: "step" },
    uses: readonly Use[] = [],
  ): Promise<string> {
    const runs = this.#apps.checker.steps.runs(this.#name, name);
    const endCall = this.#apps.limits?.call(this.#o, uses);
    await this.#pause(ms);
    endCall?.();
    if (runs > fails) return `run ${runs}`;
    if (how === "error" || how === "final") throw planned(how === "final");
    const [{ limit, key } = {}] = uses;
    // The cast stands for the key that only a limit per key has.
    const pause = limit && ({ limit, key } as RetryAfterOptions["pause"]);
    const options = { pauseKey: how === "pauseKey", pause };
    throw new RetryAfter(this.#apps.random.pick([0, 300, 4_000]), options, 0);
  }

  // ── its way to the leader ──────────────────────────────────────────────────────────────

  #port(): StepPort {
    const inline = () => this.#apps.world.fail("the value of a step is stored");
    return {
      exchange: (request) => this.#checked(this.#exchange(request)),
      submit: (invocation) => this.#checked(this.#submit(invocation)),
      results: (child) => this.#results(child),
      store: inline,
      load: inline,
    };
  }

  /** The user's function may catch any error, so a wrong one must be noticed here. */
  #checked<T>(answer: Promise<T>): Promise<T> {
    const { world, counts } = this.#apps;
    return answer.catch((error: unknown) => {
      const code = error instanceof SkeinError ? error.code : "";
      if (!expected.has(code)) world.fail(`Q2: an attempt gets ${String(error)}`, error);
      if (code === "attempt_over") counts.lateSteps++;
      if (code === "archive_gone") world.check(this.#apps.hasReadGap, "Q7: steps are missing");
      throw withoutStack(error);
    });
  }

  async #exchange({
    after,
    request = 0,
    add = [],
    wait,
    version,
  }: StepRequest): Promise<StepAnswer> {
    if (wait) await this.#pause(pollMs);
    const usual = callOf("POST");
    // The route reads no more of a task token than its attempt.
    const bearer = { ...usual.bearer, taskToken: this.#name as never };
    const body = { after, request, add, version };
    const call = { ...usual, bearer, params: undefined, query: {}, body };
    // It never sends its response by itself.
    return (await this.#caller.call(({ context }) =>
      handleAttemptSteps(context, call),
    )) as StepAnswer;
  }

  async #submit({ name, task }: Invocation): Promise<string> {
    const { job, attempt } = this.#name;
    const client = `${job}#${attempt}`;
    const key = { kind: "client", client, n: ++this.#submits, fingerprint: name } as const;
    const inherits = { queue: false, priority: true };
    const parent = { ...this.#name, body: name, inherits, outlive: false, waits: false };
    const input = { n: 0, run: 0, flow: `${this.#o.input.flow} ${name}`, isChild: true };
    const rest = { id: "", open: false, archived: new Map<string, string>(), strictQueues: false };
    const child = await this.#caller.call(async ({ context: { master } }) => {
      const labels = { [stepLabel]: name };
      const named = master.loop.peek((state) => namedSpec(state, String(task), { labels }, "sim"));
      if (!named.ok) throw toError(named);
      const parts = [partInput([input])];
      return propose(master, { kind: "submit", spec: named.spec, key, parent, parts, ...rest });
    });
    return this.#apps.world.checker.jobs.get(child.job)?.id ?? "";
  }

  async #results(child: string): Promise<readonly unknown[]> {
    const { world } = this.#apps;
    const end = world.checker.jobs.get(world.checker.numbers.get(child) ?? 0)?.ended ?? "";
    world.check(end !== "", `Q6: the wait for the child ${child} is over before that has ended`);
    await this.#pause(world.knobs.latencyMs);
    if (end === "succeeded") return [child];
    throw withoutStack(new SkeinError("task_failed", `The child has ${end}.`));
  }

  #pause(ms: number): Promise<void> {
    const { process, isRunning } = this.#o;
    return new Promise((resolve) => {
      process.later(ms, "flow goes on", () => void (isRunning() && resolve()));
    });
  }
}

function planned(final: boolean): unknown {
  return withoutStack(Object.assign(new Error("it was planned"), { name: "Planned", final }));
}

/** An error may be recorded, and its stack would make the journal depend on where the code is. */
function withoutStack(error: unknown): unknown {
  if (error instanceof Error) error.stack = "";
  return error;
}
