// Sends heartbeats from the event loop to the worker while this process's inspector is open. The worker interprets a
// gap in the heartbeats as a breakpoint (../parent/pausing-clock.ts).

import { syncBuiltinESMExports } from "node:module";
import { clearInterval, setInterval } from "node:timers";
import { inspectorHeartbeatMs } from "../common/wire.ts";
import type { SlotOutbox } from "./slot-outbox.ts";

export interface InspectorHeartbeats extends Disposable {
  /** Checks immediately. Call it before user code runs. */
  readonly check: () => void;
  readonly notify: (isOpen: boolean) => void;
}

/**
 * This has no side effects on the process. An idle process is woken only once, to detect an inspector that was open
 * from the start. An inspector that SIGUSR1 opens later is detected at the next attempt, unless the process is at a
 * breakpoint by then.
 */
export function heartbeatWhileInspected(
  outbox: Pick<SlotOutbox, "send">,
  isIdle: () => boolean,
): InspectorHeartbeats {
  const inspector = process.features.inspector && process.getBuiltinModule("node:inspector");
  let wasOpen = false;
  const notify = (isOpen: boolean) => {
    if (isOpen || wasOpen) outbox.send({ kind: "inspector", isOpen });
    wasOpen = isOpen;
    timer ??= start();
  };
  // SIGUSR1 opens it without any event.
  const check = () => notify(inspector && inspector.url() !== undefined);
  const start = () => setInterval(heartbeat, inspectorHeartbeatMs).unref();
  const stop = () => (timer = void clearInterval(timer));
  const heartbeat = () => {
    check();
    if (!wasOpen && isIdle()) stop();
  };
  let timer: NodeJS.Timeout | undefined = start();
  return { check, notify, [Symbol.dispose]: stop };
}

/** For a slot's own process. Returns the function `check`. */
export function reportInspector(outbox: SlotOutbox, isIdle: () => boolean): () => void {
  if (!process.features.inspector) return () => {};
  const inspector = process.getBuiltinModule("node:inspector");
  const { check, notify } = heartbeatWhileInspected(outbox, isIdle);
  // A task may stop at a breakpoint right after it has opened the inspector, or wait for a debugger inside that call.
  const { open } = inspector;
  const openAndNotify: typeof open = (...options) => {
    notify(true);
    return open(...options);
  };
  Object.assign(inspector, { open: openAndNotify });
  syncBuiltinESMExports();
  // Node then waits for the debugger to disconnect, which must not delay the worker forever.
  process.on("exit", () => notify(false));
  check();
  return check;
}
