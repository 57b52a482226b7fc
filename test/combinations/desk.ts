// What the shop's web server does for one customer, and what its staff know about that customer's orders. It uses
// only the public API.

import type { NamedJobOptions } from "../../src/client/named/types.ts";
import { SkeinError } from "../../src/protocol/errors.ts";
import type { JobView } from "../../src/protocol/views.ts";
import type { Random } from "../simulator/random.ts";
import type { Cluster } from "./cluster.ts";
import { account, has, keepFirstOf, optionsOf, orderOf, taskOf } from "./customers.ts";
import type { Customer, Order } from "./customers.ts";
import { checkDebounce, debounce } from "./debounce.ts";
import type { Entry, Providers } from "./providers.ts";
import type { FaultKind, Report } from "./report.ts";
import { pause } from "./virtual-time.ts";

export interface World {
  readonly random: Random;
  readonly ambushes: Random;
  /** The draws of the parts in `addedAfter0110`, which shift no other move. */
  readonly staff: Random;
  readonly report: Report;
  readonly providers: Providers;
  readonly cluster: Cluster;
  /** The features and operations that this seed leaves out. */
  readonly without: readonly string[];
}

export type Findings = Iterable<readonly [kind: FaultKind, order: Order, text: string]>;

/** What people did to an order. ../exemptions.ts has what the manual says about each. */
export type Intervention =
  /** One of its jobs was retried, in any way. */
  | "retried"
  /** Its steps were rerun with new keys, although no undo had reversed them. */
  | "repeated"
  /** One of its submitted children was retried from the start, without the order. */
  | "child restarted"
  /** It was retried from a step that precedes or contains a submit. */
  | "discarded"
  /** A retry that runs its transfer or discards its steps was refused, and then forced. */
  | "forced"
  /** It or its undo was forced, although a later order existed. */
  | "revived"
  /** Its transfer was cancelled or marked as failed. */
  | "transfer stopped"
  /** Its transfer was marked as succeeded. */
  | "paid manually"
  /** It was deleted by id, or while it was unfinished. */
  | "erased";

/** A restore. */
export interface CommitLoss {
  readonly backupAt: number;
  readonly restoredAt: number;
  /** What the providers did in between. */
  readonly entries: ReadonlySet<Entry>;
  /** For the customer's queue and that of the receipts. Only seeds without "everyLoss" have losses that Skein cannot see. */
  acknowledgedAt?: { orders: number; mail: number };
  /** Whether the staff have also confirmed that nothing was retried in between. */
  hadNoRetries?: boolean;
}

/** On an undisturbed cluster, an outcome is recorded within this time. */
const recordMs = 500;

/** A retry by id that discards steps, with the number of posts before its request and after its response. */
interface Rerun {
  readonly order: Order;
  /** The refusal that was forced, or else the empty string. */
  readonly overruled: string;
  readonly from: number;
  readonly until: number;
}

export class Desk {
  readonly customer: Customer;
  /** The last view of each job that was ever listed. */
  readonly seen = new Map<string, JobView>();
  /** The ids in the last list. */
  retained: readonly string[] = [];
  /** The ledger has these deposits, but the cluster has not acknowledged them yet. */
  readonly unacknowledged = new Set<Entry>();
  /** The orders that were cancelled after they had failed, and that nobody has retried by id since. */
  withdrawn = new Set<string>();
  /** The ids of the jobs, including children, that a cancel of their whole queue has named. */
  readonly cancelledInBulk = new Set<string>();
  /** The jobs that a bulk retry or a recovery has created. */
  readonly bulkRetries = new Set<string>();
  readonly reruns: Rerun[] = [];
  readonly forcedRetries: Rerun[] = [];
  /** A restore can revive these, so `seen` may have a later view. */
  readonly endedUndos = new Map<string, JobView>();
  readonly losses: CommitLoss[] = [];
  /** By job: when it accepted the event that ends its race. It is undefined until then. */
  readonly closings = new Map<string, number | undefined>();
  outagesEndedAt = Infinity;
  #depositsInFlight = 0;
  readonly #world: World;
  readonly #runSeconds = new Set<number>();
  #startSecond = 0;
  /** When each was requested. */
  readonly #interventions = new Map<`${string} ${Intervention}`, number[]>();

  constructor(world: World, customer: Customer) {
    this.#world = world;
    this.customer = customer;
  }

  async open(): Promise<void> {
    const { customer } = this;
    if (!has(customer, "schedule")) return this.placeOrder();
    const start = new Date(Math.ceil(Date.now() / 1_000) * 1_000);
    this.#startSecond = start.getTime() / 1_000;
    const timing = { every: "3s", start, runs: 3, overlap: customer.overlap } as const;
    await this.#world.cluster.jobs.schedule(
      customer.name,
      timing,
      taskOf(customer),
      customer,
      optionsOf(customer),
    );
  }

  async placeOrder(): Promise<void> {
    if (has(this.customer, "schedule")) return this.#runSchedule();
    if (has(this.customer, "longestWait")) return this.#editSteadily();
    await this.#enqueue({ delay: this.#world.random.pick([0, 0, 0, 800]) });
  }

  /** Each edit replaces the delayed order before it, so only the longest wait lets one of them run. */
  async #editSteadily(): Promise<void> {
    const { random, report } = this.#world;
    const ids = [await this.#enqueue(debounce)];
    for (let left = random.pick([0, 0, 2, 4]); left > 0; left--) {
      await pause(400);
      ids.push(await this.#enqueue(debounce));
    }
    const jobs = (await this.listOrders()).filter(({ id }) => ids.includes(id));
    checkDebounce(jobs.toReversed(), report);
  }

  async #enqueue(timing: NamedJobOptions): Promise<string> {
    const { customer } = this;
    const { cluster, report, random } = this.#world;
    const labels = { placed: new Date(Date.now()).toISOString() };
    const order = orderOf(customer, labels);
    const way = has(customer, "inputKeys") && random.pick(["number", "string", "explicit"]);
    const input = way === "string" ? { ...customer, account: String(account) } : customer;
    const options = { ...optionsOf(customer, way === "explicit"), labels, ...timing };
    const { jobId, created } = await cluster.jobs.enqueue(taskOf(customer), input, options);
    report.say(`${order.id} is ${created ? "job" : "dropped in favor of"} ${jobId.slice(0, 6)}`);
    if (created && random.chance(0.4)) this.payDeposit(order, jobId, 0);
    return jobId;
  }

  /** An order is identified by its scheduled time, so each run needs a second of its own. */
  async #runSchedule(): Promise<void> {
    const second = () => Math.floor(Date.now() / 1_000);
    // Skipped runs do not count toward `runs`, so the schedule may still fire at any of its times.
    const isDue = () => (second() - this.#startSecond) % 3 === 0;
    while (isDue() || this.#runSeconds.has(second()) || Date.now() % 1_000 > 900) await pause(50);
    this.#runSeconds.add(second());
    await this.#world.cluster.client.runSchedule(this.customer.name);
  }

  /** The payment handler keeps the money only if the job accepts the event. */
  payDeposit(order: Order, job: string, afterMs: number): void {
    if (!has(this.customer, "events")) return;
    const { cluster, providers, random, report } = this.#world;
    const { ledger } = providers;
    const send = async () => {
      await pause(afterMs);
      const key = random.hex(12);
      const entry = { kind: "deposit", order, job, task: "web", key, at: Date.now() } as const;
      ledger.push(entry);
      this.unacknowledged.add(entry);
      const { outcome } = await cluster.client
        .sendEvent(job, "deposit", { value: key, ...keepFirstOf(order.customer) })
        .catch(lateIfGone);
      this.unacknowledged.delete(entry);
      report.say(`    ${order.id} deposit ${key.slice(0, 6)} to ${job.slice(0, 6)}: ${outcome}`);
      if (outcome !== "accepted") ledger.splice(ledger.indexOf(entry), 1);
    };
    this.#depositsInFlight++;
    void send().finally(() => this.#depositsInFlight--);
  }

  /** Sends the event that ends the job's race, once. */
  async closeAuction(job: string, afterMs: number): Promise<void> {
    if (this.closings.has(job)) return;
    this.closings.set(job, undefined);
    await pause(afterMs);
    const { cluster, report } = this.#world;
    // The job or its master may be gone. The wait then times out, and the oracle has no deadline for it.
    const sent = await cluster.client.sendEvent(job, "closing", { value: true }).catch(() => {});
    report.say(`    closing to ${job.slice(0, 6)}: ${sent?.outcome ?? "not sent"}`);
    if (sent?.outcome === "accepted") this.closings.set(job, Date.now());
  }

  /** Await this before the master dies. After a lost response, "duplicate" would not say whose event was kept. */
  async depositsSent(): Promise<void> {
    while (this.#depositsInFlight > 0) await pause(10);
  }

  /** Returns the jobs of the customer's queue, newest first. They include undos and children. */
  async list(isRepeat = false): Promise<readonly JobView[]> {
    const { items } = await this.#world.cluster.client.jobs({
      filter: `queue:${this.customer.name}`,
      values: "true",
    });
    // The retry of a parent continues a child that had succeeded as a job without tasks.
    const jobs = items.filter(({ tasks }) => tasks > 0);
    // A job that is deleted during the request is listed without its values, and is gone from the next list.
    if (!isRepeat && jobs.some((job) => !this.orderOf(job))) return this.list(true);
    this.retained = items.map(({ id }) => id);
    for (const job of jobs) {
      if (this.seen.get(job.id)?.state !== job.state)
        this.#world.report.say(`  ${this.describe(job)}`);
      this.seen.set(job.id, job);
      if (job.undoOf && !isUnfinished(job)) this.endedUndos.set(job.id, job);
    }
    return jobs;
  }

  async listOrders(): Promise<JobView[]> {
    return (await this.list()).filter(({ task }) => task === taskOf(this.customer));
  }

  orderOf(job: JobView): Order {
    if (job.task.startsWith(taskOf(this.customer)) || isGift(job))
      return orderOf(this.customer, job.labels);
    if (job.task === "transfer") return Object(job.values?.input).order;
    // The input of any other child is its order.
    return job.values?.input as Order;
  }

  describe(job: JobView): string {
    const origin = job.retryOf ? `, a retry of ${job.retryOf.slice(0, 6)},` : "";
    const error = job.values?.error ? `: ${Object(job.values.error).message}` : "";
    return `${this.orderOf(job).id} ${job.task} ${job.id.slice(0, 6)}${origin} is ${job.phase ?? job.state}${error}`;
  }

  note(order: Order, intervention: Intervention, requestedAt: number): void {
    const times = [...this.timesOf(order, intervention), requestedAt];
    this.#interventions.set(`${order.id} ${intervention}`, times);
  }

  timesOf({ id }: Order, intervention: Intervention): readonly number[] {
    return this.#interventions.get(`${id} ${intervention}`) ?? [];
  }

  was(order: Order, intervention: Intervention): boolean {
    return this.timesOf(order, intervention).length > 0;
  }

  wasBefore({ order, at }: Pick<Entry, "order" | "at">, intervention: Intervention): boolean {
    return this.timesOf(order, intervention).some((time) => time <= at);
  }

  lossOf(entry: Entry | undefined): CommitLoss | undefined {
    return entry && this.losses.find(({ entries }) => entries.has(entry));
  }

  /** Whether it happened after a backup that was then restored. */
  isLost(entry: Entry | undefined): boolean {
    return this.lossOf(entry) !== undefined;
  }

  areLostTogether(one: Entry, other: Entry): boolean {
    return this.lossOf(one)?.entries.has(other) ?? false;
  }

  /** When the first process of version 2 was accepted. */
  get deployedAt(): number {
    return this.#world.cluster.deployedAt;
  }

  wasDisrupted(begin: number, end: number): boolean {
    return this.#world.cluster.disruptions.some(({ from, until }) => from <= end && begin <= until);
  }

  /** Whether an outcome of that time may have died with its process, or may be missing from a restored backup. */
  mayBeUnrecorded({ caller }: Entry, at: number): boolean {
    if (this.mayBeLost(at)) return true;
    return caller?.leftAt !== Infinity && this.wasDisrupted(at, at + recordMs);
  }

  mayBeLost(at: number): boolean {
    return this.losses.some((loss) => loss.backupAt < at + recordMs && at <= loss.restoredAt);
  }
}

/** Whether it is a child that makes the announcement. */
export function isNotice({ task }: JobView): boolean {
  return task === "notice" || task === "finalNotice";
}

/** Whether it is a submitted child with a gift, or the undo of one. */
export function isGift({ task }: JobView): boolean {
  return /^(gift|finalGift)\b/.test(task);
}

export function isUnfinished({ state }: JobView): boolean {
  return state !== "succeeded" && state !== "failed" && state !== "cancelled";
}

export function isRetriable({ state, retriedBy }: JobView): boolean {
  return (state === "failed" || state === "cancelled") && retriedBy === undefined;
}

function lateIfGone(error: unknown) {
  if (error instanceof SkeinError && error.code === "not_found") return { outcome: "late" };
  throw error;
}
