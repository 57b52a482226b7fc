// The oracle for a step's `retry` and `timeout`, and for lists of delays. It reads the tries of the fraud check.

import { has, taskOf, type Screening } from "./customers.ts";
import type { Desk, Findings } from "./desk.ts";
import { stepTimeoutMs } from "./fraud-check.ts";
import { entriesOf, screeningFailed, type Entry, type EntryOf } from "./providers.ts";

type Try = EntryOf<"try">;

/** The worker starts its timer before the provider does, and a master measures a delay from the time of a batch. */
const toleranceMs = 10;

export function* checkTries(desk: Desk, screening: Screening, ledger: readonly Entry[]): Findings {
  const tries = entriesOf("try", ledger).filter(({ order }) => !desk.was(order, "rewound"));
  for (const [i, one] of tries.entries()) {
    // A step that was cut off with its process may be unrecorded, or still running there.
    const earlier = tries
      .slice(0, i)
      .filter(({ key, caller }) => key === one.key && (caller?.leftAt ?? 0) > one.beganAt);
    if (has(desk.customer, "stepTimeout")) yield* checkTimeout(one, earlier);
    yield* checkTurn(one, earlier, screening);
  }
  const checkUsedUp = function* ({ order, job }: Pick<Entry, "order" | "job">): Findings {
    const { length } = tries.filter((one) => one.job === job);
    if (length < screening.attempts && !desk.was(order, "rewound"))
      yield ["gave up early", order, `after ${length} of ${screening.attempts} tries`];
  };
  for (const mark of entriesOf("mark", ledger)) {
    const { what, key, order } = mark;
    if (what === "accepted" && tries.some(({ id, end }) => id === key && end?.isAborted))
      yield ["partial answer", order, `it used ${key}, which was aborted`];
    // A retry may have inherited the last error.
    if (what === "waived" && !desk.was(order, "retried")) yield* checkUsedUp(mark);
  }
  for (const job of desk.seen.values()) {
    const isScreenedOut = Object(job.values?.error).message === screeningFailed;
    if (isScreenedOut && job.state === "failed" && job.task === taskOf(desk.customer))
      yield* checkUsedUp({ order: desk.orderOf(job), job: job.id });
  }
}

function* checkTimeout({ id, order, beganAt, abortedAt, end }: Try, earlier: Try[]): Findings {
  const running = earlier.find(
    (other) => other.abortedAt !== undefined && (other.end?.at ?? Infinity) > beganAt,
  );
  if (running) yield ["tries overlap", order, `${id} began beside ${running.id}`];
  if (!end) return;
  const unabortedMs = (abortedAt ?? end.at) - beganAt;
  const isEarly =
    end.isAborted && !end.isAttemptAborted && unabortedMs < stepTimeoutMs - toleranceMs;
  if (isEarly || unabortedMs > stepTimeoutMs + toleranceMs)
    yield ["wrong timeout", order, `${id} ran for ${unabortedMs} ms without an abort`];
}

/** Only a step's own failures use its attempts, and a retry of the job gets all of them again. */
function* checkTurn(one: Try, earlier: Try[], { attempts, delaysMs }: Screening): Findings {
  const failures = earlier.flatMap(({ job, end }) =>
    job === one.job && end && !end.isAttemptAborted && (end.isAborted || end.hasThrown) ? end : [],
  );
  const last = failures.at(-1);
  if (!last) return;
  if (failures.length >= attempts)
    yield ["tried too often", one.order, `${one.id} followed ${failures.length} failures`];
  const waitedMs = one.beganAt - last.at;
  const delayMs = delaysMs[Math.min(failures.length, delaysMs.length) - 1] ?? 0;
  if (waitedMs < delayMs - toleranceMs)
    yield ["tried too soon", one.order, `${one.id} waited ${waitedMs} ms of ${delayMs}`];
}
