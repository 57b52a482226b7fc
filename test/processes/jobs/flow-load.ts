/** Enqueues named jobs and flows at a steady rate, and follows each to its end as its caller would. */
import { setTimeout as sleep } from "node:timers/promises";
import { SkeinError } from "skein";
import { createProducer, type Producer } from "skein/producer";
import type { Random } from "../../simulator/random.ts";
import type { ProcessCluster } from "../process-cluster.ts";
import { is, napMs, patienceMs } from "./flow-tasks.ts";

/** What the caller of a job was told. */
export interface Told {
  readonly jobId: string;
  /** Whether the job has its event. */
  readonly isPaid: boolean;
}

const stalledMs = 120_000;

export class FlowLoad {
  /** The jobs that have ended, by their numbers. */
  readonly told = new Map<number, Told>();
  readonly wrong: string[] = [];
  readonly #producers: readonly [Producer, Producer];
  readonly #random: Random;
  readonly #open = new Map<number, Promise<unknown>>();
  readonly #timer: NodeJS.Timeout;

  constructor({ urls, token }: ProcessCluster, rate: number, random: Random) {
    const producer = () => createProducer({ url: urls.join(), token, callTimeout: stalledMs });
    this.#producers = [producer(), producer()];
    this.#random = random;
    let sent = 0;
    this.#timer = setInterval(() => {
      // A cluster that falls behind gets no more, so that only a lost job can look like one.
      if (this.#open.size > 20 * rate) return;
      const n = ++sent;
      const ended = this.#follow(n)
        .catch((error: unknown) => this.wrong.push(`job ${n}: ${String(error)}`))
        .finally(() => this.#open.delete(n));
      this.#open.set(n, ended);
    }, 1_000 / rate);
  }

  /** Resolves when all jobs that have been sent so far have ended, or are given up. */
  async passed(): Promise<void> {
    await Promise.all(this.#open.values());
  }

  stop(): Promise<void> {
    clearInterval(this.#timer);
    return this.passed();
  }

  async #follow(n: number): Promise<void> {
    const [task, id] = [is("plain", n) ? "mail" : "order", String(n)];
    const [one, other] = this.#producers;
    const enqueue = (by: Producer) => by.enqueue(task, n, { id });
    const [first, second] = await Promise.all([enqueue(one), enqueue(other)]);
    if (first.created && second.created) throw new Error("both enqueues have created it");
    const isPaid = task === "order" && !is("unpaid", n) && (await this.#pay(n));
    const end = await one
      .job(task, id)
      .result({ timeout: stalledMs })
      .catch((error: unknown) => {
        const isOfTask = error instanceof SkeinError && error.code === "task_failed";
        if (isOfTask && error.cause instanceof Error) return error.cause.message;
        throw error;
      });
    const right = is("failing", n) ? `order ${n} was declined` : n;
    if (end !== right) throw new Error(`it ended with "${String(end)}"`);
    const third = await enqueue(other);
    if (third.created || second.jobId !== first.jobId || third.jobId !== first.jobId)
      throw new Error(`its id gave ${first.jobId}, ${second.jobId} and ${third.jobId}`);
    this.told.set(n, { jobId: first.jobId, isPaid });
  }

  /** Sends the event twice, before, during or after the wait. Returns whether the job has it. */
  async #pay(n: number): Promise<boolean> {
    await sleep(this.#random.between(0, 2 * (napMs + patienceMs)));
    const send = (by: Producer) => by.job("order", String(n)).send("paid", n);
    const outcomes = (await Promise.all(this.#producers.map(send))).toSorted().join(" and ");
    if (outcomes === "late and late" && is("racing", n)) return false;
    // After a lost answer, the sender that was first also gets `duplicate`.
    if (/^(accepted|duplicate) and duplicate$/.test(outcomes)) return true;
    throw new Error(`its event was ${outcomes}`);
  }
}
