// Ties the producers to one attempt of `runTask`, as a slot does, so that a repeated try enqueues no second job.

import type { TaskContext } from "../sdk/index.ts";
import { Receipts } from "../worker/slots/calls/receipts.ts";
import { TaskProducer } from "../worker/slots/calls/task-producer.ts";
import type { StepPort } from "../worker/slots/steps/step-port.ts";
import type { StepRun } from "../worker/slots/steps/step-run.ts";
import type { MemorySteps } from "./memory-steps.ts";

type Checkpoints = Pick<TaskContext, "checkpoint" | "lastCheckpoint">;

export class MemoryProducers {
  readonly receipts: Receipts;
  readonly producer: TaskProducer;
  /** For the attempt's steps. */
  readonly port: StepPort;
  #steps: StepRun | undefined;

  constructor(records: MemorySteps, { stepKey }: Pick<TaskContext, "stepKey">) {
    const receipts = (this.receipts = new Receipts((request) => records.exchange(request)));
    this.port = {
      exchange: (request) => receipts.exchange(request),
      store: records.store.bind(records),
      load: records.load.bind(records),
      submit: records.submit.bind(records),
      results: records.results.bind(records),
    };
    this.producer = new TaskProducer({
      isRepeat: records.records.length > 0,
      receipts,
      keyOf: stepKey,
      step: () => this.#steps?.currentStep,
      declare: () => undefined,
      track: (call) => call,
      delayEnd: (change) => change,
    });
  }

  /** Call this before the function. */
  serve(steps: StepRun, context: Checkpoints): void {
    this.#steps = steps;
    const { checkpoint, lastCheckpoint } = context;
    const own: Checkpoints = {
      checkpoint: (step, ...rest) => {
        this.producer.atCheckpoint(step);
        return checkpoint(step, ...rest);
      },
      lastCheckpoint: <Value>() => this.producer.resuming(Promise.resolve(lastCheckpoint<Value>())),
    };
    Object.assign(context, own);
  }
}
