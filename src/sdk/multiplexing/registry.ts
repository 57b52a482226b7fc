// How the SDK finds the multiplexed calls of a client. A client without them, such as that of a short command,
// sends one request per call and never loads their code.

import type { Client, LinesSubmit, SubmitOptions, SubmittedView } from "../../client/index.ts";
import type { Waited, WaitOptions } from "../../client/wait-multiplexer.ts";
import type { EndedRecord } from "../../protocol/wait-records.ts";

/** What the SDK needs to know of a job that it has submitted. */
export interface Receipt extends Pick<
  SubmittedView,
  "id" | "state" | "tasks" | "isNew" | "skipped" | "outcome"
> {
  /**
   * Set while the submit's response is still waiting for the job. It resolves to undefined if that wait expires first,
   * and never rejects.
   */
  readonly ending?: Promise<EndedRecord | undefined> | undefined;
}

export interface MultiplexedCalls {
  /** Like `client.submit` with `cancelOnAbort`. It may return before `waitMs` is over. */
  submit(submit: LinesSubmit, options: SubmitOptions): Promise<Receipt>;
  wait(job: string, options: WaitOptions): Promise<Waited<EndedRecord>>;
}

const all = new WeakMap<Client, MultiplexedCalls>();

export function setMultiplexed(client: Client, calls: MultiplexedCalls): void {
  all.set(client, calls);
}

export function multiplexed(client: Client): MultiplexedCalls | undefined {
  return all.get(client);
}
