// Signals that hundreds of requests listen to at once. Node takes more than ten listeners for a leak and warns.

import { setMaxListeners } from "node:events";
import { linkAbortController } from "../lib/abort.ts";

export function busyController(parent?: AbortSignal): AbortController {
  const controller = linkAbortController(parent);
  setMaxListeners(0, controller.signal);
  return controller;
}
