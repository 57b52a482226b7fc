// What the journal says about when work began and advanced. The oracles of stalls read this instead of the rule's clocks.

import type { Effect } from "../../../src/core/effect.ts";
import { countEnds, storedBit } from "../../../src/protocol/outcome-block.ts";
import { backTo } from "../replicas.ts";

/** All times are cluster times. */
export class WorkHistory {
  /** By job and task. Another try does not count as progress, so only the first assignment counts. */
  readonly assignedAt = new Map<string, number>();
  /** By job and worker. */
  readonly succeededAt = new Map<string, number>();
  /** Rises with every start, end and election. */
  changes = 0;
  longestRunMs = 0;

  /** Returns a function that goes back to this moment. After a restore, job numbers and cluster times are used again. */
  copy(): () => void {
    const { longestRunMs } = this;
    const back = [backTo(this.assignedAt), backTo(this.succeededAt)];
    return () => {
      this.longestRunMs = longestRunMs;
      for (const restore of back) restore();
    };
  }

  note(effect: Effect, time: number): void {
    if (["start", "attempt", "outcomes", "elected", "jobCreated"].includes(effect.kind))
      this.changes++;
    if (effect.kind === "start") {
      for (let task = effect.first; task < effect.first + effect.count; task++) {
        const key = `${effect.job}/${task}`;
        this.assignedAt.set(key, Math.min(time, this.assignedAt.get(key) ?? time));
      }
    } else if (effect.kind === "outcomes") {
      countEnds(effect.block, (code, micros) => {
        if ((code & ~storedBit) !== 0) return;
        this.succeededAt.set(`${effect.job}@${effect.worker}`, time);
        this.longestRunMs = Math.max(this.longestRunMs, micros / 1_000);
      });
    }
  }
}
