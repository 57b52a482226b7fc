// The set of one job's attempts that a worker knows (jobs.ts). Tasks arrive in ranges, so it stores one bit
// for each task, in 32-bit words. A Set of task numbers would be rehashed constantly.

export class KnownAttempts {
  /** Attempt number → index of a word → its bits. Empty words and maps are removed. */
  readonly #byAttempt = new Map<number, Map<number, { bits: number }>>();
  #count = 0;

  /** Returns false if the attempt was already known. */
  add(attempt: number, task: number): boolean {
    let words = this.#byAttempt.get(attempt);
    if (!words) this.#byAttempt.set(attempt, (words = new Map()));
    let word = words.get(task >>> 5);
    if (!word) words.set(task >>> 5, (word = { bits: 0 }));
    if ((word.bits & bitOf(task)) !== 0) return false;
    word.bits |= bitOf(task);
    this.#count++;
    return true;
  }

  delete(attempt: number, task: number): void {
    const words = this.#byAttempt.get(attempt);
    const word = words?.get(task >>> 5);
    if (!words || !word || (word.bits & bitOf(task)) === 0) return;
    word.bits &= ~bitOf(task);
    this.#count--;
    if (word.bits !== 0) return;
    words.delete(task >>> 5);
    if (words.size === 0) this.#byAttempt.delete(attempt);
  }

  get count(): number {
    return this.#count;
  }
}

function bitOf(task: number): number {
  return 1 << (task & 31);
}
