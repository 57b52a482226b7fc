// Prepares a standby's process for leading, so that this work does not delay a failover.

import { collectIfSmall } from "../../lib/garbage.ts";
import { warmUpEnqueue } from "../api/named/members.ts";
import { warmUpWorkerSchemas } from "../workers/worker-messages.ts";

/** zod interprets an object's schema twice, and compiles it on the third use. */
const usesToCompile = 3;

let isWarm = false;

/** Only the first call in a process has an effect. */
export function warmUp(): void {
  if (isWarm) return;
  isWarm = true;
  for (let use = 0; use < usesToCompile; use++) {
    warmUpWorkerSchemas();
    warmUpEnqueue();
  }
  // Startup leaves the heap just below V8's limit. In a failover soon afterwards, as in a rolling upgrade, the new
  // leader's first allocations would start a full collection.
  collectIfSmall().catch(() => {
    // A failure only leaves the garbage to V8.
  });
}
