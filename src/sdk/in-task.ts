// Replaces `import … from "skein"` inside a bundle. It exports task definitions and errors without the rest
// of the SDK, so that bundles do not include a client.

import { SkeinError } from "../protocol/errors.ts";

export { defineCommand, defineTask, isTask } from "./define-task.ts";
export { SkeinError } from "../protocol/errors.ts";
export { StoredFile } from "../files/stored-file.ts";
export { parseDuration, parseSize } from "./units.ts";

/** Always throws `inside_task`, because loading a module in a slot must not submit work. */
export function connect(): never {
  throw new SkeinError(
    "inside_task",
    "connect() was called while a task's module was loaded on a worker.",
  );
}

/** Always throws. It is exported so that modules that import it can still be bundled. */
export function loadTasks(): never {
  throw new SkeinError("inside_task", "loadTasks() was called inside a task.");
}
