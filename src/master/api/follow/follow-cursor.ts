// The cursor that records what a follower has received. Masters keep no state per follower, so a few numbers must
// describe it (E5).

import { parsePositionText, positionText } from "../../../protocol/headers/own-headers.ts";
import type { FollowWindow } from "../../storage/archive/tenant-jobs.ts";

export interface FollowCursor {
  /** The reader knows of every end up to this batch, among the jobs up to `last`. */
  readonly position: NonNullable<ReturnType<typeof parsePositionText>>;
  /** The window never changes, so a job that was sent stays in it until the job is deleted. */
  readonly window: FollowWindow;
  /** New jobs are sent in the order of their numbers, so the reader has every job in the window up to this number. */
  readonly last: number;
  /** The checksum of those jobs. If the archive's checksum differs, one of them has been deleted. */
  readonly sum: number;
}

/** The checksum includes the time, which distinguishes a job from another that gets the same number after a restore. */
export function withJob(sum: number, job: { number: number; created: number }, sign = 1): number {
  return (sum + sign * (job.number + job.created)) >>> 0;
}

export function cursorText({ position, window, last, sum }: FollowCursor): string {
  const numbers = [window.index, window.wall, last, sum].map((one) => one.toString(36));
  return `${positionText(position)}~${numbers.join(".")}`;
}

/** Returns undefined if the text is not a cursor. */
export function parseCursor(text: string): FollowCursor | undefined {
  const [, at, numbers = ""] = /^(.+)~((?:[\da-z]{1,10}\.){3}[\da-z]{1,7})$/.exec(text) ?? [];
  const position = parsePositionText(at);
  const [index = 0, wall = 0, last = 0, sum = 0] = numbers
    .split(".")
    .map((one) => Number.parseInt(one, 36));
  return position && { position, window: { index, wall }, last, sum };
}
