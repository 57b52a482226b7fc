// The channels through which a slot ties a producer's calls to the running attempt (attempt-line.ts). They reach
// every copy of Skein in the process, and add no global to an application that hosts a worker.

import type { Line } from "./named-job.ts";
import type { Send } from "./tries.ts";

/** The slot and the producer may be of different versions, so only add optional members to `Line` and `Limit`. */
export interface LineRequest {
  /** A subscriber replaces it. */
  line: Line;
}

/** A wait for a job by its job id, on a connection that does not belong to an attempt. */
export interface WaitById {
  readonly job: string;
  readonly send: Send;
  /** A subscriber sets it. The publisher calls it when the wait is over. */
  stop?: () => void;
}

interface Channel<Message> {
  readonly hasSubscribers: boolean;
  publish(message: Message): void;
  subscribe(handle: (message: Message) => void): void;
  unsubscribe(handle: (message: Message) => void): void;
}

interface Runtime {
  readonly process?: {
    getBuiltinModule?(
      name: string,
    ): { channel<Message>(name: string): Channel<Message> } | undefined;
  };
}

/** A runtime without Node's modules has no channels, and runs no attempts either. */
export const channels = (globalThis as unknown as Runtime).process?.getBuiltinModule?.(
  "diagnostics_channel",
);

export const lineChannel = channels?.channel<LineRequest>("skein.line");
export const waitChannel = channels?.channel<WaitById>("skein.wait");
