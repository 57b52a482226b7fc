// Draws each worker's resources and labels from the seed.

import type { WorkerInfo } from "../../src/protocol/model/workers.ts";
import type { Random } from "./random.ts";

export interface WorkerPlan {
  readonly id: string;
  readonly amounts: WorkerInfo["amounts"];
  readonly labels: WorkerInfo["labels"];
  /** Absent if the worker does not tell the leader, like those before 0.7.0. */
  readonly slotsMax?: number;
}

export function drawWorkers(random: Random, count: number, prefix: string): WorkerPlan[] {
  return Array.from({ length: count }, (_, i) => {
    // The first one can run everything, so that nothing waits for ever.
    const cpu = i === 0 ? 4_000 : random.between(1, 4) * 1_000;
    const amounts = i === 0 || random.chance(0.3) ? { gpu: 1_000 } : {};
    const memory = i === 0 ? 4_000 : random.between(1, 4) * 1_000;
    const zone = i === 0 ? "a" : random.pick(["a", "b", "c"]);
    const plan = {
      id: `${prefix}${i + 1}`,
      amounts: { cpu, memory, ...amounts },
      labels: { zone },
    };
    // In zone c, the slots run out before the amounts do.
    return zone === "c" ? { ...plan, slotsMax: Math.ceil(cpu / 2_000) } : plan;
  });
}
