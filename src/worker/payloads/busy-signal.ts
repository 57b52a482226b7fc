// Abort controllers shared by hundreds of requests. By default, Node warns of a leak above ten listeners.

import { setMaxListeners } from "node:events";
import { linkAbortController } from "../../lib/abort.ts";

export function busyController(parent?: AbortSignal): AbortController {
  const controller = linkAbortController(parent);
  setMaxListeners(0, controller.signal);
  return controller;
}
