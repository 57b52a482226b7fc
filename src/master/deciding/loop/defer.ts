// Defers the loop's turns until the pending events are handled, including connections that wait to be accepted.
//
// Node accepts only one connection per port in each iteration of its event loop. After a failover, every request in
// flight comes back on a new connection. If each iteration also ran a turn, the twentieth connection would wait for
// twenty turns, and the requests could not share a batch.

import { subscribe } from "node:diagnostics_channel";
import type { Clock } from "../../../lib/clock.ts";
import type { LoopPorts } from "./loop-ports.ts";

/** The longest that a stream of new connections delays a turn. */
export const acceptMsMax = 20;

/** All ports of the process share its event loop. With TLS, the HTTP server would see a connection too late. */
let accepted = 0;
subscribe("net.server.socket", () => void accepted++);

/** The callbacks run in order, because a deferred read relies on the turn that was deferred before it. */
export function createDefer(clock: Pick<Clock, "now">): LoopPorts["defer"] {
  const waiting: (() => void)[] = [];
  let seen = accepted;
  const check = (until?: number): void => {
    const mayHaveMore = accepted > seen;
    seen = accepted;
    if (mayHaveMore && clock.now() < (until ?? Infinity))
      setImmediate(check, until ?? clock.now() + acceptMsMax);
    else for (const fire of waiting.splice(0)) fire();
  };
  return (fire) => {
    if (waiting.push(fire) === 1) setImmediate(check);
  };
}
