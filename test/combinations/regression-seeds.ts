// The seeds of the gate, most of which have found a fault. A new feature or operation changes what a seed plays, so each group leaves out
// those that were added after it was recorded.

import {
  addedAfter090,
  addedAfter0100,
  addedAfter0110,
  addedWithStepOptions,
  earlySubmits,
  optionFeatures,
} from "./pairs.ts";

const groups = [
  {
    without: addedAfter090,
    seeds: [
      // An order was retried from its start while the refund of its child had failed.
      5_197,
      // This one found that fault, but no longer reaches it.
      61_786_645_015,
      // A bulk retry met a cancelled order whose worker was lost, and retried the newer orders first.
      79_973_701_349,
    ],
  },
  {
    without: [earlySubmits, ...addedWithStepOptions],
    seeds: [
      // A child ran again beside its failed undo, because the run between them had been cancelled for that undo.
      900_702,
      // A recovery refused an order whose undo had succeeded and had been removed by retention.
      900_810,
      // A retry of an order that was being deleted missed its child, and advised starting over.
      920_666,
    ],
  },
  {
    without: [...optionFeatures, ...addedAfter0100],
    seeds: [
      // Equal submits swapped their results, because a deploy between them had changed their options.
      102,
    ],
  },
  // A `once` step meets an undo, a bulk retry and a crash.
  { without: addedAfter0100, seeds: [104, 106] },
  // The warning of a retry named only the last of the deleted children that it might repeat.
  { without: addedAfter0100, seeds: [20_103] },
  // A bulk retry restarted a child together with its parent, and a second one repeated the child's `once` step.
  { without: addedAfter0100, seeds: [230_469_715_080] },
  // A recovery rightly skips a batch whose `catch` has compensated for a lost response.
  { without: addedAfter0110, seeds: [700_201] },
  // A recovery meets a job whose retry may be lost, and one that has failed in its compensation.
  { without: addedAfter0110, seeds: [710_632, 711_196] },
  // A compensation belongs to the original of a retry, and a restore loses the event that had decided a race.
  { without: addedAfter0110, seeds: [711_987, 711_635] },
  // A job is deleted while it is being listed.
  { without: addedAfter0110, seeds: [720_799] },
  // A recovery blamed a tolerated error, although a later wait had timed out.
  { without: addedAfter0110, seeds: [209_702_735_408] },
  // Retention removed the original of a bulk restart, and with it the claim of a step that had got `once` since.
  { without: addedAfter0110, seeds: [731_864] },
  // A bulk retry ran a child although the retry of its parent had been cancelled.
  { without: addedAfter0110, seeds: [730_325] },
  // A worker rejected every frame with a child's task that had been restarted alone, and then got its place back.
  { without: addedAfter0110, seeds: [870_226] },
  // A recovery blamed a tolerated error, although the order had failed with the error of a child.
  { without: addedAfter0110, seeds: [870_931] },
  // A recovery rightly leaves an order whose undo may have been retried in a lost span.
  { without: addedAfter0110, seeds: [870_762] },
  // A recovery continued the branch that a limiter had begun beside a compensation, which had succeeded or failed.
  { without: [], seeds: [57, 61] },
  // A retry from a step was parked, because it kept a later step that a cancel had interrupted.
  { without: [], seeds: [82] },
  // A recovery expected a deploy to help, although the order had failed after that, or with a cancelled child.
  { without: [], seeds: [261, 960_236] },
  // A recovery resumed an order whose step had submitted a cancelled child.
  { without: [], seeds: [991_600] },
  // A child and its parent were forced to start over at once, and both began the child's `once` step.
  { without: [], seeds: [991_709] },
  // The refusal of a child's retry did not name the `once` step that its parent's restart had run.
  { without: [], seeds: [27_012_486] },
  // Mutants depend on these.
  { without: addedAfter0100, seeds: [18, 107] },
  // These have found no fault, but the gate has run them since before steps had options.
  { without: addedWithStepOptions, seeds: Array.from({ length: 10 }, (_, i) => i + 1) },
];

export const regressionSeeds: readonly number[] = groups.flatMap(({ seeds }) => seeds);

export function leftOutOf(seed: number): readonly string[] {
  return groups.find(({ seeds }) => seeds.includes(seed))?.without ?? [];
}
