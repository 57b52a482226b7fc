/** The shapes of load whose rate is compared, with the ratios to BullMQ that Skein must and should reach. */
import { childrenEach, waitMs } from "../application.ts";
import type { Load } from "./side.ts";

export interface Shape extends Load {
  readonly what: string;
  readonly goal?: { readonly atLeast: number; readonly target?: number };
  /** Every fsync of every server takes this much longer. */
  readonly syncMs?: number;
  /** A round is this many jobs, instead of a time. */
  readonly jobs?: number;
}

const goal = (atLeast: number, target: number) => ({ goal: { atLeast, target } });
const stream = { work: "plain", callers: 64 } as const;
const flows = `flows of ${childrenEach} children`;
const apart = { callers: 1, programs: 16 } as const;

export const shapes = {
  stream: { ...stream, what: "64 callers, fire-and-forget", ...goal(1, 1.5) },
  "slow-disk": {
    ...stream,
    what: "64 callers, fire-and-forget, with 2 ms added to each fsync",
    syncMs: 2,
    ...goal(1.5, 3),
  },
  answer: { ...stream, what: "64 callers, awaiting each result", work: "answer", ...goal(1.5, 3) },
  waiting: {
    ...stream,
    what: `jobs that wait ${waitMs} ms, concurrency 200`,
    work: "waiting",
    atOnce: 200,
    ...goal(1, 1.5),
  },
  delayed: {
    ...stream,
    what: "submitting 50,000 delayed jobs",
    work: "delayed",
    jobs: 50_000,
    ...goal(1, 1.5),
  },
  after: { ...stream, what: `${flows} using \`after\``, work: "after", ...goal(1.5, 3) },
  printing: {
    ...stream,
    what: "64 callers, fire-and-forget, with one log line per job",
    work: "printing",
    ...goal(1, 1.5),
  },
  "stream-1024": {
    ...stream,
    what: "1,024 callers, fire-and-forget",
    callers: 1_024,
    ...goal(1.5, 2.5),
  },
  "waiting-2000": {
    ...stream,
    what: `jobs that wait ${waitMs} ms, concurrency 2,000`,
    work: "waiting",
    atOnce: 2_000,
    ...goal(1, 1.5),
  },
  "parents-map": {
    ...stream,
    what: `${flows} using \`ctx.skein.map\``,
    work: "mapping",
    ...goal(1, 1.5),
  },
  "parents-run": {
    ...stream,
    what: `${flows} using \`ctx.skein.run\``,
    work: "running",
    ...goal(1, 1.5),
  },
  "programs-stream": {
    ...apart,
    what: "16 producers, fire-and-forget",
    work: "plain",
    goal: { atLeast: 1 },
  },
  "programs-answer": {
    ...apart,
    what: "16 producers, awaiting each result",
    work: "answer",
  },
} as const satisfies Record<string, Shape>;

/** The shapes that `--main` measures. */
export const mainShapes: readonly string[] = [
  "stream",
  "slow-disk",
  "answer",
  "waiting",
  "delayed",
  "after",
] satisfies (keyof typeof shapes)[];
