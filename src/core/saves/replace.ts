// Replaces the saves of a task, and keeps the payloads, the memory and the digest in step with them.

import type { Job, State } from "../state.ts";
import { sumSave } from "../sums.ts";
import { bytesOfSave, type Save } from "./entry.ts";
import { unuseStored, useStored } from "../data/payload-uses.ts";

export function setSaves(state: State, job: Job, task: number, saves: readonly Save[]): void {
  const { byTask } = (job.saves ??= { byTask: new Map(), common: null });
  const before: readonly Save[] = byTask.get(task) ?? [];
  // The new uses come first, so that a file which both saves name is never unused.
  for (const save of saves) if (!before.includes(save)) count(state, job, task, save, 1);
  for (const save of before) if (!saves.includes(save)) count(state, job, task, save, -1);
  if (saves.length > 0) byTask.set(task, saves);
  else byTask.delete(task);
  if (byTask.size === 0) delete job.saves;
  state.touched.jobs.add(job.number);
}

function count(state: State, job: Job, task: number, save: Save, sign: 1 | -1): void {
  for (const hash of save.payloads) (sign > 0 ? useStored : unuseStored)(state, job, hash);
  state.bytes += sign * bytesOfSave(save);
  sumSave(job, task, save, sign);
}
