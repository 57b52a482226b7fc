// What a seed with topics adds to its app: a publisher with few ids, an operator who ends subscriptions, and a ledger
// of who must get each message (C13 to C16). The producers change, retry and delete these jobs like any others.

import type { Entry, JobAdded, PartAdded } from "../../../src/core/entry.ts";
import type { TopicChanged } from "../../../src/core/topics/topic.ts";
import { JsonText } from "../../../src/master/api/http/handler.ts";
import { handleEnqueue } from "../../../src/master/api/named/enqueue.ts";
import { endReasons } from "../../../src/protocol/model.ts";
import { SimApi } from "../api.ts";
import type { SimApps } from "../world.ts";
import { isRepeated, SimCaller } from "./caller.ts";
import { callOf } from "./context.ts";
import { emptyFlow } from "./plans.ts";

const topic = "placed";
const subscribers = ["bill", "ledger", "notify"];
/** The refusals that a correct cluster has for a message. */
const expected = new Set(["no_subscribers", "conflict", "not_yet"]);

interface Message {
  readonly topic: string;
  readonly id: string;
  readonly tenant: string | null;
  readonly keepFirst: boolean;
  readonly input: { readonly n: number; readonly account: string | null };
}

/** The jobs that one batch has created for a message. */
interface Delivery {
  readonly message: Message;
  readonly index: number;
  /** The tasks that have subscribed since before the message was first sent. */
  readonly owed: readonly string[];
  readonly tasks: string[];
}

export class SimTopics {
  readonly counts = { messages: 0, repeatedMessages: 0, unsubscribes: 0, failedDeliveries: 0 };
  readonly #apps: SimApps;
  readonly #api: SimApi;
  readonly #caller: SimCaller;
  readonly #pause: (ms: number) => Promise<void>;
  /** By task, the batch with which its subscription began. */
  readonly #subscribed = new Map<string, number>();
  readonly #mayEnd = new Set<string>();
  /** By their `n`, with the journal's last index when each was first sent. */
  readonly #sent = new Map<number, { readonly message: Message; readonly index: number }>();
  readonly #deliveries: Delivery[] = [];
  readonly #deliveryOf = new Map<number, Delivery>();
  /** The job that was added last, if it is that of a message. Its input follows it. */
  #added: JobAdded | undefined;
  #declared: readonly string[] = [];
  #busy = 0;

  constructor(apps: SimApps) {
    const { timeline } = apps.world;
    this.#apps = apps;
    this.#api = new SimApi(apps.world, "operator");
    this.#pause = (ms) =>
      new Promise<void>((resolve) => void timeline.after(ms, "the publisher continues", resolve));
    this.#caller = new SimCaller(apps, "client0", this.#pause);
  }

  // ── the users ──────────────────────────────────────────────────────────────────────────

  act(): void {
    const { world, random, tenants, idsMax } = this.#apps;
    if (random.chance(0.2)) return this.#unsubscribe(random.pick(subscribers));
    const account = random.pick(["a", "a", "b", null]);
    // Most jobs end soon, so that their ids must be looked up in the archive.
    const flow = random.chance(0.25) ? random.hex(8) : emptyFlow;
    const input = { n: this.#sent.size + 1, run: 0, flow, account };
    const id = String(random.between(1, 2 + idsMax));
    const tenant = random.pick(tenants) || null;
    const message = { topic, id, input, tenant, keepFirst: random.chance(0.5) };
    this.#sent.set(input.n, { message, index: world.store.head.index });
    this.#busy++;
    this.#apps.watch(this.#publish(message).finally(() => this.#busy--));
  }

  #unsubscribe(task: string): void {
    this.#mayEnd.add(task);
    const request = { kind: "unsubscribe", topic, task, actor: { name: "operator" } } as const;
    this.#api.call(() => request, ignore, ignore);
  }

  async #publish(message: Message): Promise<void> {
    const bytes = Buffer.from(JSON.stringify({ jobs: [message] }));
    const call = { ...callOf("POST"), params: undefined, body: undefined, bytes };
    for (;;) {
      const code = await this.#caller.call(async ({ context, since }) => {
        const body = await handleEnqueue(context, call);
        // It never sends its response by itself.
        const { items } = (body instanceof JsonText ? JSON.parse(String(body.text)) : body) as {
          items: [{ created: boolean; problem?: { code: string } }];
        };
        const [{ created, problem }] = items;
        if (!problem) this.#accepted(message, created, since);
        return problem?.code;
      });
      if (code === undefined || expected.has(code)) return;
      this.#apps.world.check(isRepeated({ code }), `C14: a message is refused with ${code}`);
      await this.#pause(500);
    }
  }

  #accepted(message: Message, isCreated: boolean, since: number): void {
    const isAnswer = ({ message: first, index }: Delivery) => {
      if (isCreated) return first === message && index > since;
      const isSame = first === message || (message.keepFirst && first.tenant === message.tenant);
      return first.id === message.id && isSame;
    };
    const what = `C15: message ${message.input.n} is accepted, and has no jobs`;
    this.#apps.world.check(this.#deliveries.some(isAnswer), what);
    if (!isCreated) this.counts.repeatedMessages++;
  }

  unsettled(): string[] {
    return this.#busy > 0 ? ["the publisher waits"] : [];
  }

  // ── the journal ────────────────────────────────────────────────────────────────────────

  after(entry: Entry): void {
    const { world, versions } = this.#apps;
    if (entry.kind === "topicChanged") this.#changed(entry);
    else if (entry.kind === "jobAdded") this.#added = entry;
    else if (entry.kind === "partAdded") this.#input(entry);
    else if (entry.kind === "workerRegistered") {
      const { tasks = [] } = versions.find((one) => one.version === entry.info.app?.version) ?? {};
      this.#declared = tasks.flatMap(({ name, subscribe }) => (subscribe ? name : []));
    } else if (entry.kind === "swept" && entry.reason === endReasons.badInput.code) {
      const { task } = world.checker.shadow.jobs.get(entry.job)?.spec ?? {};
      const lacksKey = this.#deliveryOf.get(entry.job)?.message.input.account === null;
      world.check(task === "ledger" && lacksKey, `C16: job ${entry.job} fails without a reason`);
      this.counts.failedDeliveries++;
    }
  }

  #changed({ subscribed, unsubscribed }: TopicChanged): void {
    const { world } = this.#apps;
    for (const task of subscribed) {
      world.check(this.#declared.includes(task), `C13: no worker has subscribed ${task}`);
      this.#subscribed.set(task, world.checker.shadow.index);
    }
    for (const task of unsubscribed) {
      world.check(this.#mayEnd.has(task), `C13: nobody has unsubscribed ${task}`);
      this.#subscribed.delete(task);
      this.counts.unsubscribes++;
    }
  }

  #input({ job, bytes }: PartAdded): void {
    const { world } = this.#apps;
    const { index, jobs } = world.checker.shadow;
    const { callerId = "" } = this.#added?.job === job ? this.#added : {};
    const spec = jobs.get(job)?.spec;
    if (!callerId.startsWith("topic/") || spec?.retryOf !== null) return;
    const { n } = JSON.parse(Buffer.from(bytes).toString()) as Message["input"];
    const sent = this.#sent.get(n) ?? world.fail(`C14: nobody has published message ${n}`);
    const { message } = sent;
    const last = this.#deliveries.at(-1);
    const isNew = last?.message !== message || last.index !== index;
    const delivery = isNew ? this.#begin(message, sent.index, job) : last;
    const isDue = this.#subscribed.has(spec.task) && !delivery.tasks.includes(spec.task);
    world.check(isDue, `C14: ${spec.task} gets a job too many for message ${n}`);
    const isOfMessage = callerId === `topic/${topic}/${message.id}`;
    const isOfTenant = (spec.tenant ?? null) === message.tenant;
    world.check(isOfMessage && isOfTenant, `C14: job ${job} has another id or tenant`);
    delivery.tasks.push(spec.task);
    this.#deliveryOf.set(job, delivery);
  }

  #begin(message: Message, sentIndex: number, first: number): Delivery {
    const { world, checker, hasReadGap } = this.#apps;
    const { refs } = checker.ids;
    const holders = [...checker.ids.callers("ended"), ...checker.ids.callers("unended")];
    const isTaken = holders.some(
      (ref) => ref.id === refs.get(first)?.id && ref !== refs.get(first),
    );
    world.check(!isTaken || hasReadGap, `C15: the id ${message.id} is published twice`);
    const owed = [...this.#subscribed].flatMap(([task, index]) => (index <= sentIndex ? task : []));
    const delivery = { message, index: world.checker.shadow.index, owed, tasks: [] };
    this.#deliveries.push(delivery);
    this.counts.messages++;
    return delivery;
  }

  committed(): void {
    const { world } = this.#apps;
    const unsubscribed = this.#declared.filter((task) => !this.#subscribed.has(task));
    world.check(unsubscribed.length === 0, `C13: ${unsubscribed.join()} is not subscribed`);
    this.#declared = [];
    for (const { index, owed, tasks, message } of this.#deliveries) {
      if (index !== world.checker.shadow.index) continue;
      const left = owed.filter((task) => !tasks.includes(task));
      world.check(
        left.length === 0,
        `C14: ${left.join()} gets no job for message ${message.input.n}`,
      );
    }
  }
}

function ignore(): void {}
