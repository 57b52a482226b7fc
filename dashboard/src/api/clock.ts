// Estimates the master's clock, so that its timestamps are not compared with this machine's clock.
//
// The Date header gives the second in which a response was written, at some point between request and
// response. The offset changes only when a response contradicts it, so times on a machine with a correct
// clock do not jump by a second.

let aheadMs = 0;

export const masterNow = (): number => Date.now() + aheadMs;

/** `date` is the Date header. `asked` and `answered` are on this machine's clock. */
export function noteDate(date: string | undefined, asked: number, answered: number): void {
  aheadMs = aheadAfter(aheadMs, Date.parse(date ?? ""), asked, answered);
}

export function aheadAfter(
  before: number,
  second: number,
  asked: number,
  answered: number,
): number {
  if (Number.isNaN(second)) return before;
  return Math.min(Math.max(before, second - answered), second + 1_000 - asked);
}
