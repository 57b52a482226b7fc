// Ties the producers and `ctx.skein` to one attempt of `runTask`, as a slot does, so that a repeated try enqueues no second job.

import type { BatchSettings } from "../protocol/model.ts";
import type { TaskContext } from "../sdk/index.ts";
import { ChildNames, identityOfChild, submitAs } from "../worker/slots/calls/child-names.ts";
import { Receipts } from "../worker/slots/calls/receipts.ts";
import { TaskProducer } from "../worker/slots/calls/task-producer.ts";
import { type EffectPorts, trackDeeply } from "../worker/slots/calls/tracking.ts";
import type { Bursts, Track } from "../worker/steps/bursts.ts";
import { originOfCode } from "../worker/steps/call-scope.ts";
import type { StepPort } from "../worker/steps/step-port.ts";
import type { StepRun } from "../worker/steps/step-run.ts";
import type { MemorySteps } from "./memory-steps.ts";

type Served = Pick<TaskContext, "skein" | "checkpoint" | "lastCheckpoint">;

export class MemoryProducers {
  readonly receipts: Receipts;
  readonly producer: TaskProducer;
  /** For the attempt's steps. */
  readonly port: StepPort;
  readonly #effects: EffectPorts;
  readonly #childNames = new ChildNames();
  /**
   * The reference is weak, because this object outlives a suspension and must not keep the abandoned function from being
   * collected (late-calls.ts).
   */
  #served: WeakRef<StepRun> | undefined;
  #servedBursts: WeakRef<Bursts> | undefined;

  constructor(
    records: MemorySteps,
    { stepKey, job, tenant }: Pick<TaskContext, "stepKey" | "job" | "tenant">,
    batch?: BatchSettings,
  ) {
    const inherited = tenant === undefined ? tenant : { sender: job, senderTenant: tenant };
    const receipts = (this.receipts = new Receipts(
      (request) => records.exchange(request),
      () => this.#steps?.isEnding === true,
    ));
    this.port = {
      exchange: (request) => receipts.exchange(request),
      pass: () => void receipts.keepReads(),
      store: records.store.bind(records),
      load: records.load.bind(records),
      submit: records.submit.bind(records),
      results: records.results.bind(records),
    };
    this.#effects = {
      keyOf: stepKey,
      declare: (...effect) => this.#steps?.declare(...effect),
      failed: (...effect) => this.#steps?.noteEffectError(...effect),
      track: (start, name, effect) => {
        const bursts = this.#bursts;
        return bursts
          ? bursts.track(start, name, (one, ranked) => this.#steps?.inOrder(one, ranked, effect))
          : start();
      },
    };
    this.producer = new TaskProducer({
      isRepeat: records.records.length > 0,
      receipts,
      seedsJobs: true,
      isBatch: batch !== undefined,
      sender: batch?.mixTenants ? { sender: job, mixesTenants: true } : inherited,
      step: () => originOfCode(this.#bursts),
      ...this.#effects,
      refuse: (refusal) => void this.#steps?.refuse(refusal),
      delayEnd: (change) => change,
    });
  }

  get #steps(): StepRun | undefined {
    return this.#served?.deref();
  }

  get #bursts(): Bursts | undefined {
    return this.#servedBursts?.deref();
  }

  get track(): Track {
    return this.#effects.track;
  }

  /** Call this before the function. */
  serve(steps: StepRun, bursts: Bursts, context: Served): void {
    this.#served = new WeakRef(steps);
    this.#servedBursts = new WeakRef(bursts);
    const { checkpoint, lastCheckpoint } = context;
    const own: Served = {
      skein: this.#tracked(context.skein),
      checkpoint: (step, ...rest) => {
        this.producer.atCheckpoint(step);
        return checkpoint(step, ...rest);
      },
      lastCheckpoint: <Value>(...given: []) =>
        this.producer.resuming(Promise.resolve(lastCheckpoint<Value>(...given))),
    };
    Object.assign(context, own);
  }

  /** A workflow may await the connection or the mock that a test has passed, as it may a slot's `ctx.skein`. */
  #tracked<Connection extends object>(connection: Connection): Connection {
    const { track } = this.#effects;
    const get = (_: object, name: string | symbol): unknown => {
      const member: unknown = Reflect.get(connection, name);
      if (name === "client" && typeof member === "object" && member) return this.#tracked(member);
      if (typeof member !== "function") return member;
      return (...given: unknown[]) => {
        const call = (): unknown => member.apply(connection, given);
        const child = this.#declare(name, given);
        if (!child) return trackDeeply(track, call, String(name));
        const start = () => child.verdict?.then((verdict) => submitAs(verdict, call)) ?? call();
        return trackDeeply(child.track, start, "submit");
      };
    };
    return new Proxy<Connection>(connection, { get });
  }

  #declare(method: string | symbol, [task, input, options]: unknown[]) {
    const isSubmit = method === "run" || method === "submit" || method === "map";
    if (!isSubmit || this.#steps?.currentStep) return undefined;
    const identity = identityOfChild({ task, input, options, isMany: method === "map" });
    return identity && this.#childNames.declare(identity, this.#effects);
  }
}
