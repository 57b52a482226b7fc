// The refusal of a producer's call at the top level of a bundle.

import { SkeinError } from "../errors.ts";

export function calledWhileLoading(): SkeinError {
  const message = "A producer was called while a worker was loading the task's module.";
  return new SkeinError("inside_task", message, {
    hint: "Call it from a task's run function instead.",
  });
}
