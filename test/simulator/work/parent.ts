// The code of a task that submits children and waits for them. It talks to the masters over its worker's wires,
// and repeats what gets no answer. It goes on until its slot ends it, even if the masters have given it up.

import type { RequestKey } from "../../../src/core/entry.ts";
import type { AnswerOf, Request } from "../../../src/core/machine.ts";
import type { Refusal } from "../../../src/core/refusal.ts";
import type { AttemptName } from "../../../src/core/flows/flow.ts";
import { SimApi, type Taker } from "../api.ts";
import { partInput, submitRequest } from "../clients.ts";
import type { Process } from "../process.ts";
import type { SimWork } from "../world.ts";
import { drawSteps, type ChildPlan, type Step } from "./plans.ts";

export interface ParentOptions {
  readonly name: AttemptName;
  readonly tree: string;
  readonly node: string;
  readonly process: Process;
  readonly isRunning: () => boolean;
  /** The attempt is going to fail, and may do so while its children are open. */
  readonly fails: boolean;
  readonly done: (throws: boolean) => void;
}

/** What became of one child, as its parent sees it. */
type Settle = (isGood: boolean) => void;

const repeated = new Set(["outcome_unknown", "not_leading", "stalled", "journal_full"]);
/** The refusals that a correct cluster has for these requests. A full queue is not among them (F4). */
const expected = new Set([
  ...["attempt_over", "cannot_wait", "too_deep", "too_large", "key_expired"],
  ...["part_differs", "job_closed", "conflict", "unknown_dependency", "not_found"],
]);

export class SimParent {
  readonly #work: SimWork;
  readonly #o: ParentOptions;
  readonly #api: SimApi;
  readonly #steps: Step[];
  #requests = 0;
  #firstChild: string | undefined;
  #isDone = false;

  constructor(work: SimWork, options: ParentOptions) {
    this.#work = work;
    this.#o = options;
    this.#api = new SimApi(work.world, options.node);
    this.#steps = drawSteps(options.tree, options.name.attempt, work.knobs);
    this.#nextStep();
    if (options.fails && work.random.chance(0.5)) {
      this.#later(work.random.float() * 3_000, () => this.#finish(true));
    }
  }

  #nextStep(): void {
    const step = this.#steps.shift();
    if (!step) return this.#finish(false);
    let left = step.length;
    for (const child of step) {
      this.#submit(child, (isGood) => {
        if (!isGood && !child.isCaught) this.#finish(true);
        else if (--left === 0) this.#nextStep();
      });
    }
  }

  #submit(child: ChildPlan, settle: Settle): void {
    const { world, checker } = this.#work;
    const { job, task, attempt } = this.#o.name;
    const sibling = child.isAfterSibling ? this.#firstChild : undefined;
    const after = sibling === undefined ? [] : [{ job: sibling, mode: "all" as const }];
    const plan = { ...child, spec: { ...child.spec, after } };
    const body = `${child.body} ${sibling ?? ""}`;
    const client = `${job}/${task}#${attempt}`;
    const key: RequestKey = { kind: "client", client, n: ++this.#requests, fingerprint: body };
    const id = world.submitted(world.random.ids.hex(16), plan);
    const parent = {
      ...this.#o.name,
      body,
      inherits: { queue: child.inheritsQueue, priority: true },
      outlive: child.outlive,
      waits: child.waits === "with the submit",
    };
    const make = (taker: Taker) => ({ ...submitRequest(world, taker, id, plan, key), parent });
    this.#insist(make, child, settle, ({ job: number }) => {
      world.checker.submitAcked(number, key);
      checker.flows.childAcked(parent, number);
      if (!child.outlive) this.#firstChild ??= world.checker.jobs.get(number)?.id;
      if (child.open) this.#sendPart(child, number, 0, settle);
      else this.#wait(child, number, settle);
    });
  }

  #sendPart(child: ChildPlan, job: number, part: number, settle: Settle): void {
    const from = this.#o.name;
    const inputs = child.parts[part];
    const make = ({ watch }: Taker) => {
      watch.touch(job);
      return inputs
        ? ({ kind: "part", job, part, input: partInput(inputs), from } as const)
        : ({ kind: "close", job, parts: part, from } as const);
    };
    this.#insist(make, child, settle, () => {
      if (inputs) this.#sendPart(child, job, part + 1, settle);
      else this.#wait(child, job, settle);
    });
  }

  #wait(child: ChildPlan, number: number, settle: Settle): void {
    if (child.waits === "never") return settle(true);
    const { world } = this.#work;
    const awaitEnd = () =>
      this.#work.whenEnded(number, (end) => {
        const ms = world.knobs.latencyMs * 3 * this.#work.random.float();
        this.#later(ms, () => settle(end === "succeeded"));
      });
    if (child.waits === "with the submit") return awaitEnd();
    const request = { kind: "wait", ...this.#o.name, child: number } as const;
    this.#insist(() => request, child, settle, awaitEnd);
  }

  #insist<R extends Request>(
    make: (taker: Taker) => R,
    child: ChildPlan,
    settle: Settle,
    done: (answer: Exclude<AnswerOf<R>, Refusal>) => void,
  ): void {
    const { world, random, counts } = this.#work;
    const answered = (answer: AnswerOf<R> | null) => {
      if (answer === null || (!answer.ok && repeated.has(answer.code))) {
        return this.#later(random.float() * 1_000, () => this.#insist(make, child, settle, done));
      }
      // The compiler cannot narrow a generic answer.
      if (answer.ok) return done(answer as unknown as Exclude<AnswerOf<R>, Refusal>);
      world.timeline.trace(`${child.body} is refused: ${answer.message}`);
      world.check(child.outlive || expected.has(answer.code), `F4: a child gets ${answer.code}`);
      if (answer.code === "cannot_wait") counts.cannotWait++;
      settle(false);
    };
    this.#api.call(
      make,
      (answer) => void (!answer.ok && answer.code === "attempt_over" && counts.lateRequests++),
      (answer) => this.#later(0, () => answered(answer)),
    );
  }

  #later(ms: number, fire: () => void): void {
    this.#o.process.later(ms, "parent goes on", () => {
      if (!this.#isDone && this.#o.isRunning()) fire();
    });
  }

  #finish(throws: boolean): void {
    if (this.#isDone) return;
    this.#isDone = true;
    this.#o.done(throws);
  }
}
