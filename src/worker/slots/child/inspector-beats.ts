// Tells the worker that the inspector of this process is open, and keeps doing so from the event loop. The worker
// takes a pause in these messages for a breakpoint (../parent/pausing-clock.ts).

import { syncBuiltinESMExports } from "node:module";
import { inspectorBeatMs } from "../common/wire.ts";
import type { SlotOutbox } from "./slot-outbox.ts";

/** Returns a function that checks immediately. Call it before user code runs. */
export function reportInspector(outbox: SlotOutbox): () => void {
  if (!process.features.inspector) return () => {};
  const inspector = process.getBuiltinModule("node:inspector");
  let wasOpen = false;
  const tell = (isOpen: boolean) => {
    if (isOpen || wasOpen) outbox.send({ kind: "inspector", isOpen });
    wasOpen = isOpen;
  };
  // SIGUSR1 opens it without any event.
  const check = () => tell(inspector.url() !== undefined);
  setInterval(check, inspectorBeatMs).unref();
  // A task may stop at a breakpoint right after it has opened the inspector, or wait for a debugger inside that call.
  const { open } = inspector;
  const openAndTell: typeof open = (...options) => {
    tell(true);
    return open(...options);
  };
  Object.assign(inspector, { open: openAndTell });
  syncBuiltinESMExports();
  // Node then waits for the debugger to disconnect, which must not delay the worker forever.
  process.on("exit", () => tell(false));
  check();
  return check;
}
