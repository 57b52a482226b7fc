// Runs code outside the asynchronous context of its caller, so that it inherits no store of any AsyncLocalStorage, such
// as a request's tenant, transaction or span. Node has no empty context, so the root is the one that loaded this module.

import { AsyncResource } from "node:async_hooks";

const root = new AsyncResource("skein");

/** Each call gets a resource of its own, because under `--no-async-context-frame`, `enterWith` changes the current one. */
export function inRootContext<T>(act: () => T): T {
  return root.runInAsyncScope(() => new AsyncResource("skein").runInAsyncScope(act));
}
