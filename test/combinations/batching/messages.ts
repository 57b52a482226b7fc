// Messages whose subscribers share limits: one bills in limited steps under an ordered key and has an undo, one takes
// batches, and one comes with the deploy. A gateway keeps their ledger, and knows nothing of Skein's state.

import { defineTopic } from "../../../src/protocol/topics/topic.ts";
import { defineLimit } from "../../../src/sdk/define-limit.ts";
import { defineTask } from "../../../src/sdk/define-task.ts";
import type { Random } from "../../simulator/random.ts";
import type { Cluster } from "../cluster.ts";
import type { Caller } from "../providers.ts";
import type { Report } from "../report.ts";
import { pause } from "../virtual-time.ts";
import { isDeleted } from "./deletion.ts";

interface Order {
  readonly name: string;
  readonly customer: string;
  readonly cost: number;
}

interface Sent extends Order {
  /** Whether a workflow publishes it. */
  readonly isFromTask: boolean;
  readonly isAfterDeploy: boolean;
  isCancelled?: true;
  isDeleted?: true;
}

interface Call extends Order {
  readonly caller: Caller;
  readonly what: "charge" | "refund" | "index";
  readonly at: number;
  isOver: boolean;
}

const [callsMax, costMax] = [2, 8];
const ordered = defineTopic<Order>({ name: "ordered" });
const calls = defineLimit({ name: "gateway", concurrency: callsMax });
const units = defineLimit({ name: "units", rate: `${costMax}/1s` });
const account = defineLimit({ name: "account", concurrency: 1, per: "tenant" });
const retry = { attempts: 8, backoff: 200, backoffMax: 2_000 };

export class Messages {
  readonly #random: Random;
  readonly #report: Report;
  readonly #cluster: () => Cluster;
  readonly #sent: Sent[] = [];
  readonly #calls: Call[] = [];
  /** The job that has handled each message, by "SUBSCRIBER NAME". */
  readonly #jobs = new Map<string, string>();
  readonly #declined = new Set<string>();

  constructor(random: Random, report: Report, cluster: () => Cluster) {
    [this.#random, this.#report, this.#cluster] = [random, report, cluster];
  }

  tasksOf(caller: Caller): object[] {
    const place = defineTask({
      name: "place",
      tenant: { from: "customer" },
      retry,
      run: async (order: Order, ctx) => {
        await this.#cluster().jobs.publish(ordered, order);
        await ctx.sleep("settle", 6_000);
        if (ctx.attempt === 1) throw new Error("the confirmation was lost");
      },
    });
    const index = defineTask({
      name: "index",
      subscribe: ordered,
      batch: { size: 3, wait: 300 },
      uses: [calls, { limit: units, cost: { from: "cost" } }],
      retry,
      run: async (orders: Order[], ctx) => {
        for (const [at, order] of orders.entries()) this.#handled("index", order, ctx.members[at]);
        const cost = orders.reduce((sum, order) => sum + order.cost, 0);
        await this.#call(caller, "index", { name: "", customer: "", cost });
        return orders.map(() => null);
      },
    });
    const notify = defineTask({
      name: "notify",
      subscribe: ordered,
      run: (order, ctx) => this.#handled("notify", order, { jobId: ctx.job, tenant: ctx.tenant }),
    });
    return [place, this.#billTask(caller), index, ...(caller.version > 1 ? [notify] : [])];
  }

  #billTask(caller: Caller): object {
    const limited = ({ cost }: Order) => ({ uses: [account, calls, { limit: units, cost }] });
    return defineTask({
      name: "bill",
      subscribe: ordered,
      concurrency: { key: { from: "customer" }, hold: true },
      retry,
      run: async (order, ctx) => {
        this.#handled("bill", order, { jobId: ctx.job, tenant: ctx.tenant });
        await ctx.step("charge", () => this.#call(caller, "charge", order), limited(order));
        if (this.#declined.has(order.name))
          throw Object.assign(new Error("the order was declined"), { final: true });
      },
      undo: (order, ctx) =>
        ctx.step("refund", () => this.#call(caller, "refund", order), limited(order)),
    });
  }

  #handled(task: string, order: Order, job?: { jobId: string; tenant?: string | undefined }): void {
    if (this.#jobs.getOrInsert(`${task} ${order.name}`, job?.jobId ?? "") !== job?.jobId)
      this.#report.fault("child repeated", `${task} has two jobs for ${order.name}`);
    if (job?.tenant !== order.customer)
      this.#report.fault("input changed", `${task} has ${order.name} for ${job?.tenant}`);
  }

  async #call(caller: Caller, what: Call["what"], order: Order): Promise<void> {
    if (caller.isDead) throw new Error("the process is dead");
    const call = { ...order, caller, what, at: Date.now(), isOver: false };
    this.#calls.push(call);
    this.#report.say(`${caller.id} calls ${what} ${order.name}, at a cost of ${order.cost}`);
    const open = this.#calls.filter((one) => !one.isOver && !one.caller.isDead);
    const own = open.filter(({ customer }) => customer !== "" && customer === order.customer);
    const recent = this.#calls.filter(({ at }) => at > call.at - 1_000);
    const cost = recent.reduce((sum, one) => sum + one.cost, 0);
    if (open.length > callsMax || own.length > 1 || cost > costMax)
      this.#report.fault("key violated", `the gateway has ${open.length} calls, costing ${cost}`);
    if (open.length === callsMax) this.#report.situations.push("full limit");
    await pause(this.#random.pick([5, 200, 700]));
    call.isOver = true;
    if (this.#random.chance(0.1)) throw new Error("the response was lost");
  }

  async move(): Promise<void> {
    const kept = this.#sent.filter(({ isDeleted }) => !isDeleted);
    const percent = this.#random.between(1, 100);
    if (percent <= 65 || kept.length === 0) return this.#send(percent % 3 === 0);
    const { jobs } = this.#cluster();
    const sent = this.#random.pick(kept);
    const { name, customer, cost } = sent;
    if (sent.isFromTask) return;
    if (percent <= 78) {
      const options = { id: name, tenant: customer };
      const { created } = await jobs.publish(ordered, { name, customer, cost }, options);
      if (created) this.#report.fault("child repeated", `${name} was published again`);
      return void this.#report.situations.push("repeated message");
    }
    this.#report.say(`withdraw the jobs of ${name}`);
    sent.isCancelled = true;
    await jobs.job("bill", `topic/ordered/${name}`).cancel();
    const indexing = jobs.job("index", `topic/ordered/${name}`);
    if (percent > 90 && (await isDeleted(indexing, this.#report))) sent.isDeleted = true;
  }

  async #send(isFromTask: boolean): Promise<void> {
    const [random, cluster] = [this.#random, this.#cluster()];
    const name = `m${this.#sent.length}`;
    const order = { name, customer: random.pick(["ann", "bob"]), cost: random.pick([1, 2, 8]) };
    if (random.chance(0.25)) this.#declined.add(name);
    this.#sent.push({ ...order, isFromTask, isAfterDeploy: cluster.deployedAt < Date.now() });
    this.#report.say(`publish ${name} of ${order.customer}`);
    if (isFromTask) await cluster.jobs.enqueue("place", order);
    else await cluster.jobs.publish(ordered, order, { id: name, tenant: order.customer });
  }

  erased(tenant: string): void {
    for (const sent of this.#sent) if (sent.customer === tenant) sent.isDeleted = true;
  }

  audit(): void {
    const direct = this.#sent.filter(({ isFromTask }) => !isFromTask);
    for (const sent of this.#sent.filter(({ isDeleted }) => !isDeleted)) {
      const { name, isCancelled, isAfterDeploy, isFromTask } = sent;
      const owed = [
        "index",
        ...(isCancelled ? [] : ["bill"]),
        ...(isAfterDeploy ? ["notify"] : []),
      ];
      for (const task of owed.filter((one) => !this.#jobs.has(`${one} ${name}`)))
        this.#report.fault("work missing", `${task} never got ${name}`);
      this.#report.situations.push(isFromTask ? "message from a task" : "message");
      const last = this.#calls.findLast((call) => call.name === name);
      if (last?.what === "refund") this.#report.situations.push("limited undo");
      else if (last && this.#declined.has(name))
        this.#report.fault("refund missing", `${name} was declined after its charge`);
      const later = isFromTask ? [] : direct.slice(direct.indexOf(sent) + 1);
      const early = this.#calls.find(
        (call) => call.customer === sent.customer && later.some((one) => one.name === call.name),
      );
      if (last && early && early.at < last.at)
        this.#report.fault("key violated", `${early.name} overtook ${name}`);
    }
  }
}
