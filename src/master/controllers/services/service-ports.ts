// What the leader's handling of services needs from the rest of a master. The simulator supplies its own.

import type { Clock } from "../../../lib/clock.ts";
import type { Log } from "../../../lib/log.ts";
import type { WorkerInfo } from "../../../protocol/model/workers.ts";
import type { Loop } from "../../deciding/loop/loop.ts";

export interface ServicesPorts {
  readonly clock: Clock;
  readonly log: Log;
  readonly loop: Pick<Loop, "leads" | "halted" | "durableIndex" | "peek" | "request">;
  /** The term of the journal's last batch. */
  headTerm(done: (term: number | Error) => void): void;
  /** The value of `Skein-Key`. */
  readonly key: string;
  /** Creates the grant that a gateway presents at a worker's port. */
  grant(worker: Pick<WorkerInfo, "id" | "incarnation">, gateway: string): string;
  /** Called for each heartbeat that shows a call of this service waiting for a replica. */
  onWaiting?(service: string): void;
}
