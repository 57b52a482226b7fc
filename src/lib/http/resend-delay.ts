// The delay before a request is resent because a standby behind a router has received it (D21).

import { delay } from "../abort.ts";
import { backoffMs } from "../backoff.ts";

const backoff = { firstMs: 4, maxMs: 200 };

/** Without the jitter, two clients could alternate in a round robin, and one would never reach the leader. */
export function delayResend(resends: number, signal: AbortSignal | undefined): Promise<void> {
  return delay(backoffMs(resends, backoff), signal);
}
