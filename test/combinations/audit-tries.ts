// The oracle for a step's `retry` and `timeout`, and for lists of delays. It reads the tries of the fraud check.

import { exempt } from "../exemptions.ts";
import { has, taskOf, type Screening } from "./customers.ts";
import type { Desk, Findings } from "./desk.ts";
import { stepTimeoutMs } from "./fraud-check.ts";
import { entriesOf, screeningFailed, type Entry, type EntryOf } from "./providers.ts";

type Try = EntryOf<"try" | "bid">;

/** The worker starts its timer before the provider does, and a master measures a delay from the time of a batch. */
const toleranceMs = 10;

export function* checkTries(desk: Desk, screening: Screening, ledger: readonly Entry[]): Findings {
  const tries = entriesOf("try", ledger);
  for (const one of tries) {
    const earlier = recordedBefore(desk, one, tries);
    if (has(desk.customer, "stepTimeout")) yield* checkTimeout(one, earlier);
    yield* checkTurn(one, earlier, screening);
  }
  const checkUsedUp = function* ({ order, job }: Pick<Entry, "order" | "job">): Findings {
    const { length } = tries.filter((one) => one.job === job);
    if (length < screening.attempts)
      yield ["gave up early", order, `after ${length} of ${screening.attempts} tries`];
  };
  for (const mark of entriesOf("mark", ledger)) {
    const { what, key, order } = mark;
    if (what === "accepted" && tries.some(({ id, end }) => id === key && end?.isAborted))
      yield ["partial answer", order, `it used ${key}, which was aborted`];
    if (what === "waived" && !exempt("caught error", desk.wasBefore(mark, "retried")))
      yield* checkUsedUp(mark);
  }
  for (const job of desk.seen.values()) {
    const isScreenedOut = Object(job.values?.error).message === screeningFailed;
    if (isScreenedOut && job.state === "failed" && job.task === taskOf(desk.customer))
      yield* checkUsedUp({ order: desk.orderOf(job), job: job.id });
  }
}

/** The earlier tries of the same step that the cluster must know. Any other may still be running in its process. */
export function recordedBefore(desk: Desk, one: Try, tries: readonly Try[]): Try[] {
  return tries.slice(0, tries.indexOf(one)).filter((other) => {
    const hasLeft = (other.caller?.leftAt ?? 0) <= one.at;
    const isCutOff = hasLeft && (!other.end || desk.mayBeUnrecorded(other, other.end.at));
    return other.key === one.key && !exempt("cut off", isCutOff);
  });
}

function* checkTimeout({ id, order, at: beganAt, abortedAt, end }: Try, earlier: Try[]): Findings {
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
export function* checkTurn(
  one: Try,
  earlier: Try[],
  { attempts, delaysMs }: Pick<Screening, "attempts" | "delaysMs">,
): Findings {
  const failures = earlier.flatMap(({ job, end }) =>
    job === one.job &&
    end &&
    !exempt("aborted attempt", end.isAttemptAborted) &&
    (end.isAborted || end.hasThrown)
      ? end
      : [],
  );
  const last = failures.at(-1);
  if (!last) return;
  if (failures.length >= attempts)
    yield ["tried too often", one.order, `${one.id} followed ${failures.length} failures`];
  const waitedMs = one.at - last.at;
  const delayMs = delaysMs[Math.min(failures.length, delaysMs.length) - 1] ?? 0;
  if (waitedMs < delayMs - toleranceMs)
    yield ["tried too soon", one.order, `${one.id} waited ${waitedMs} ms of ${delayMs}`];
}
