// Explains that a task waits for an installer, which no --label can replace.

import type { Reason } from "../../core/explain/explain.ts";
import type { Job, State } from "../../core/state.ts";
import { toolText } from "../../protocol/compute/tools.ts";
import { prepareLabel } from "../../protocol/model.ts";

export function toolReasons(state: State, job: Job): Reason[] {
  return Object.entries(job.spec.needs.required).flatMap(([name, value]) => {
    const programs = toolText(name, value);
    if (programs === undefined) return [];
    const present = [...state.workers.values()].filter(
      (one) => !["lost", "gone"].includes(one.state) && prepareLabel.name in one.info.labels,
    );
    if (present.length === 0 || present.some(({ info }) => info.labels[name] === value)) return [];
    const which = programs.includes(" ") ? "one of them" : "it";
    const text = `No worker has ${programs}. Put ${which} on a worker's PATH, and restart that worker.`;
    return [{ rule: "tools", text, workers: [] }];
  });
}
