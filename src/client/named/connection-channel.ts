// The channels through which a slot ties a producer's calls to the running attempt (attempt-connection.ts).

import { channels } from "../../options/checker/channels.ts";
import type { Connection } from "./named-job.ts";
import type { Send } from "./tries.ts";

/** The slot and the producer may be of different versions, so only add optional members to `Connection` and `Limit`. */
export interface ConnectionRequest {
  /** A subscriber replaces this connection. The field must keep its name, because other versions of Skein use it. */
  line: Connection;
}

/** A wait for a job by its job id, on a connection that does not belong to an attempt. */
export interface WaitById {
  readonly job: string;
  readonly send: Send;
  /** A subscriber sets it. The publisher calls it when the wait is over. */
  stop?: () => void;
}

export const connectionChannel = channels?.channel<ConnectionRequest>("skein.line");
export const waitChannel = channels?.channel<WaitById>("skein.wait");
