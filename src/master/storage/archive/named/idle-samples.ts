// Holds back the samples of a backlog that no batch has changed, such as that of a paused queue, until someone needs
// them. An idle cluster thus neither wakes the archive's thread nor writes. A crash leaves a gap in the charts.

import { isDeepStrictEqual } from "node:util";
import { activitySpans } from "../queue-activity.ts";
import type { TaskFigures } from "./task-activity.ts";

type Sample = Parameters<TaskFigures["sampleBacklogs"]>;

export class IdleSamples {
  readonly #send: (sample: Sample) => void;
  /** The last sample that was not held back, and the last batch before it. */
  #last: { readonly sample: Sample; readonly index: number } | undefined;
  /** The times at which it was repeated, oldest first. */
  #walls: number[] = [];

  constructor(send: (sample: Sample) => void) {
    this.#send = send;
  }

  add(index: number, sample: Sample): void {
    const [wall, ...backlogs] = sample;
    if (index === this.#last?.index && isDeepStrictEqual(backlogs, this.#last.sample.slice(1))) {
      this.#walls = thinned([...this.#walls, wall], wall);
      return;
    }
    this.flush();
    this.#last = { sample, index };
    this.#send(sample);
  }

  flush(): void {
    if (!this.#last) return;
    const [, ...backlogs] = this.#last.sample;
    for (const wall of this.#walls.splice(0)) this.#send([wall, ...backlogs]);
  }
}

/** Keeps the first time of each bucket that a chart still shows. The buckets of queues are the shortest. */
function thinned(walls: readonly number[], now: number): number[] {
  return walls.filter((wall, at) =>
    Object.values(activitySpans).some(({ stepMs, points }) => {
      const isFirst = Math.floor(wall / stepMs) !== Math.floor((walls[at - 1] ?? 0) / stepMs);
      return isFirst && now - wall < points * stepMs;
    }),
  );
}
