// What a `StepRun` shares with the classes that work for it.

import type { CallOrder } from "./call-order.ts";
import type { StepBackoffs } from "./step-backoffs.ts";
import type { Call } from "./step-call.ts";
import type { StepErrors } from "./step-errors.ts";
import type { Halt } from "./step-halts.ts";
import type { StepLog } from "./step-log.ts";
import type { StepHost } from "./step-port.ts";

export interface RunParts {
  readonly host: StepHost;
  readonly log: StepLog;
  readonly order: CallOrder;
  readonly errors: StepErrors;
  readonly backoffs: StepBackoffs;
  readonly doom: {
    error(): { readonly error: unknown } | undefined;
    condemn(error: unknown, cause?: Call): void;
  };
  readonly isAborted: () => boolean;
  /** Whether the attempt is aborted, halted or superseded, so that not even a step whose start is recorded may run. */
  readonly isStopped: () => boolean;
  /** The calls that are not settled, without nested steps. */
  readonly openCalls: () => readonly Call[];
  /** The unsettled calls, except for the steps that are running. */
  readonly calls: Set<Call>;
  /** Whether the function has returned or thrown. */
  readonly hasEnded: () => boolean;
  /** Keeps the attempt from ending during `act`, whose error dooms it. Never rejects. */
  readonly whileBusy: (act: () => Promise<unknown>) => Promise<void>;
  readonly halt: (halt: Halt) => void;
  /** Handles an error that was raised by Skein rather than by the task's function. */
  readonly broke: (error: unknown) => void;
}
