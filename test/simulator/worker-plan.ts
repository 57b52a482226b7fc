// Draws each worker's resources and labels from the seed.

import type { WorkerInfo } from "../../src/protocol/model.ts";
import type { Random } from "./random.ts";

export interface WorkerPlan {
  readonly id: string;
  readonly amounts: WorkerInfo["amounts"];
  readonly labels: WorkerInfo["labels"];
}

export function drawWorkers(random: Random, count: number): WorkerPlan[] {
  return Array.from({ length: count }, (_, i) => {
    // The first one can run everything, so that nothing waits for ever.
    const cpu = i === 0 ? 4_000 : random.between(1, 4) * 1_000;
    const amounts = i === 0 || random.chance(0.3) ? { gpu: 1_000 } : {};
    const memory = i === 0 ? 4_000 : random.between(1, 4) * 1_000;
    const zone = i === 0 ? "a" : random.pick(["a", "b", "c"]);
    return { id: `w${i + 1}`, amounts: { cpu, memory, ...amounts }, labels: { zone } };
  });
}
