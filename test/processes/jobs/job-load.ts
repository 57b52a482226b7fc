/**
 * Sends jobs at a steady rate, and proves that each has exactly one outcome, which is the right one.
 *
 * The archive forgets jobs during the run, so the audit follows the sender closely. It reads the cluster's list of
 * jobs in the order of their numbers. A job in that list must have been sent and must not have been seen before,
 * and at the end no sent job may be left unseen.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { SkeinError, type JobView, type Skein, type SubmitOptions, type TaskHandle } from "skein";
import { inputOf, keyOf, labelsOf } from "../../../bench/lib/application.ts";
import { errorOf, is, taskOf } from "./soak-tasks.ts";

export interface Pace {
  /** Jobs a second. */
  readonly rate: number;
  /** The sender pauses while the audit is this many jobs behind. */
  readonly behindMax: number;
}

/** A cluster remembers a key for a day, so keys on all jobs would fill it, and its memory could not be flat. */
const keysPerSecond = 20;
const wrongsMax = 100;
const stalledMs = 120_000;

export function optionsOf(n: number): SubmitOptions {
  return { labels: labelsOf(n), delay: is("delayed", n) ? "500ms" : undefined };
}

export class JobLoad {
  sent = 0;
  audited = 0;
  keysSentAgain = 0;
  /** The audited attempts that ended with their worker or their shared slot. */
  readonly killed = { workers: 0, slots: 0 };
  readonly wrong: string[] = [];
  readonly #sender: Skein;
  readonly #auditor: Skein;
  readonly #pace: Pace;
  /** The jobs that the audit has not seen. One that was awaited has no handle, because its caller checks it. */
  readonly #unseen = new Map<number, Promise<TaskHandle<number> | undefined>>();
  readonly #loops: Promise<unknown>;
  #isSending = true;

  constructor(sender: Skein, auditor: Skein, pace: Pace) {
    this.#sender = sender;
    this.#auditor = auditor;
    this.#pace = pace;
    const auditing = this.#audit().catch((error: unknown) => this.#fail("the audit", error));
    this.#loops = Promise.all([this.#sendAll(), auditing]);
  }

  /** Resolves when all jobs that have been sent so far are audited, or something is wrong. */
  async passed(): Promise<void> {
    const [wanted, began] = [this.sent, performance.now()];
    while (this.audited < wanted && this.wrong.length === 0) {
      if (performance.now() - began > stalledMs) this.#failUnseen();
      await sleep(50);
    }
  }

  /** Stops sending, and audits the rest. */
  async stop(): Promise<void> {
    this.#isSending = false;
    await this.passed();
    if (this.wrong.length === 0) await this.#loops;
  }

  async #sendAll(): Promise<void> {
    const { rate, behindMax } = this.#pace;
    for (let [last, owed] = [performance.now(), 0]; this.#isSending; await sleep(5)) {
      const now = performance.now();
      owed = Math.min(owed + ((now - last) * rate) / 1_000, 2 * rate);
      last = now;
      for (; owed >= 1 && this.sent - this.audited < behindMax; owed--) {
        const n = ++this.sent;
        this.#unseen.set(
          n,
          this.#send(n).catch((error: unknown) => this.#fail(`job ${n}`, error)),
        );
      }
    }
  }

  #isKeyed(n: number): boolean {
    return n % Math.ceil(this.#pace.rate / keysPerSecond) === 0;
  }

  async #send(n: number): Promise<TaskHandle<number> | undefined> {
    if (this.#isKeyed(n)) {
      const [first] = await Promise.all([
        this.#keyed(this.#sender, n),
        this.#keyed(this.#auditor, n),
      ]);
      return first;
    }
    if (!is("awaited", n)) return this.#sender.submit(taskOf(n), inputOf(n), optionsOf(n));
    await this.#checkEnd(n, this.#sender.run(taskOf(n), inputOf(n), optionsOf(n)));
    return undefined;
  }

  #keyed(skein: Skein, n: number): Promise<TaskHandle<number>> {
    return skein.submit(taskOf(n), inputOf(n), { ...optionsOf(n), key: keyOf(n) });
  }

  async #audit(): Promise<void> {
    // A page takes several round trips, so with small ones the audit falls behind and faults become rare.
    const limit = Math.min(1_000, 2 * this.#pace.rate);
    for (let cursor: string | undefined; this.wrong.length === 0;) {
      const isOver = !this.#isSending;
      if (isOver) await Promise.all(this.#unseen.values());
      const query = { sort: "created", limit, ...(cursor && { cursor }) } as const;
      const { items, nextCursor } = await this.#auditor.client.jobs(query);
      // The last page has no cursor, so it waits until it is full.
      if ((!nextCursor && !isOver) || items.some(({ ended }) => ended === null)) {
        await sleep(200);
        continue;
      }
      await Promise.all(items.map((job, at) => this.#auditOne(job, this.audited + at + 1)));
      this.audited += items.length;
      if (!nextCursor) return this.#failUnseen();
      cursor = nextCursor;
    }
  }

  async #auditOne(job: JobView, number: number): Promise<void> {
    const n = Number(job.labels["order"]);
    const sending = this.#unseen.get(n);
    this.#unseen.delete(n);
    try {
      if (job.number !== number)
        throw new Error(`the list has ${job.number} in place of ${number}`);
      if (!sending) throw new Error("it exists twice, or was never sent");
      const { succeeded, failed, cancelled } = job.counts;
      const state = is("failing", n) ? "failed" : "succeeded";
      const isRight = job.task === taskOf(n).name && job.state === state;
      if (!isRight || succeeded + failed + cancelled !== 1) throw new Error(JSON.stringify(job));
      const handle = await sending;
      if (handle && handle.id !== job.id) throw new Error(`its caller got the id ${handle.id}`);
      if (handle) await this.#checkEnd(n, handle.result());
      if (is("traced", n)) await this.#checkOneOutcome(job.id);
      this.killed.workers += job.attemptsLost;
      if (is("shared", n) && job.attempts - job.attemptsLost > 1)
        await this.#countSlotDeaths(job.id);
      if (!this.#isKeyed(n)) return;
      const again = await this.#keyed(this.#auditor, n);
      if (again.id !== job.id || again.isNew) throw new Error(`its key now gives ${again.id}`);
      this.keysSentAgain++;
    } catch (error) {
      this.#fail(`job ${n} (${job.id})`, error);
    }
  }

  async #checkEnd(n: number, ending: Promise<number>): Promise<void> {
    const end = await ending.catch((error: unknown) => {
      const isOfTask = error instanceof SkeinError && error.code === "task_failed";
      if (isOfTask && error.cause instanceof Error) return error.cause.message;
      throw error;
    });
    if (end !== (is("failing", n) ? errorOf(n) : n)) throw new Error(`it ended with "${end}"`);
  }

  async #checkOneOutcome(id: string): Promise<void> {
    const outcomes: unknown[] = [];
    for await (const outcome of this.#auditor.job(id).outcomes()) outcomes.push(outcome);
    if (outcomes.length !== 1) throw new Error(`it has ${outcomes.length} outcomes`);
  }

  async #countSlotDeaths(id: string): Promise<void> {
    const { items } = await this.#auditor.client.jobAttempts(id);
    this.killed.slots += items.filter(({ reason }) => reason === "slot_died").length;
  }

  #failUnseen(): void {
    if (this.#unseen.size === 0) return;
    const [first] = this.#unseen.keys();
    this.#fail(`${this.#unseen.size} jobs from job ${first} on`, "no outcome was seen");
  }

  #fail(what: string, why: unknown): undefined {
    if (this.wrong.length < wrongsMax) this.wrong.push(`${what}: ${String(why)}`);
  }
}
