// A web server that enqueues jobs by name, and sends them events, changes, retries and deletions. It uses few ids,
// and does not wait for one call before the next, so that calls for one id meet.

import { handleDeleteJob } from "../../../src/master/api/deletion/delete-job.ts";
import { asLeader } from "../../../src/master/api/http/final-answers.ts";
import { JsonText } from "../../../src/master/api/http/handler.ts";
import { handleChangeJob, handleRetryNamedJob } from "../../../src/master/api/named/by-id.ts";
import { handleEnqueue } from "../../../src/master/api/named/enqueue.ts";
import { findByCaller } from "../../../src/master/api/named/find.ts";
import { handleSendEvent } from "../../../src/master/api/steps/events.ts";
import type { CallerRef } from "../../../src/protocol/apps/caller-id.ts";
import type { EnqueuedView } from "../../../src/protocol/routes/enqueue-routes.ts";
import { SkeinError } from "../../../src/protocol/errors.ts";
import { clientKeyText } from "../../../src/protocol/headers/own-headers.ts";
import type { EventOutcome } from "../../../src/protocol/model/steps.ts";
import { keyText } from "../checker.ts";
import type { SimApps } from "../world.ts";
import { isRepeated, SimCaller, type Route } from "./caller.ts";
import { callOf } from "./context.ts";
import { startsAnew, type Asked } from "./id-checker.ts";
import { emptyFlow, eventNames } from "./plans.ts";

const tasks = ["order", "order", "order", "mail", "mail", "legacy", "fresh"];
/** The refusals that a correct cluster has for a producer. */
const expected = new Set(["not_found", "conflict", "key_expired", "archive_gone", "not_yet"]);

type Member = CallerRef & Asked & { readonly callKey?: string };
type Item = EnqueuedView | { readonly problem: { readonly code: string } };

export class SimProducer {
  /** Its calls that have no answer yet. */
  busy = 0;
  readonly #apps: SimApps;
  readonly #name: string;
  readonly #caller: SimCaller;
  readonly #pause: (ms: number) => Promise<void>;
  #n = 0;

  constructor(apps: SimApps, name: string) {
    const { timeline } = apps.world;
    this.#apps = apps;
    this.#name = name;
    this.#pause = (ms: number) =>
      new Promise<void>((resolve) => void timeline.after(ms, `${name} goes on`, resolve));
    // The faults cut off the machines of clients.
    this.#caller = new SimCaller(apps, name === "shop1" ? "client0" : name, this.#pause);
  }

  act(): void {
    const { random, checker } = this.#apps;
    const what = random.between(0, 11);
    const fitting = checker.ids.callers(what === 8 || what === 9 ? "ended" : "unended");
    const ref = fitting.length > 0 && random.chance(0.8) ? random.pick(fitting) : this.#drawRef();
    if (what <= 3) this.#enqueueNew();
    else if (what <= 6) this.send(ref, random.pick(eventNames));
    else if (what === 7) this.#begin(this.#change(ref));
    else if (what <= 9) this.#begin(this.#retry(ref));
    else this.#begin(this.#delete(what === 10 ? ref : this.#drawRef()));
  }

  #begin(call: Promise<unknown>): void {
    this.busy++;
    const over = call.catch((error: unknown) => {
      if (!(error instanceof SkeinError && expected.has(error.code))) throw error;
    });
    this.#apps.watch(over.finally(() => this.busy--));
  }

  #drawRef(): CallerRef {
    const { random, idsMax } = this.#apps;
    return { task: random.pick(tasks), id: String(random.between(1, idsMax)) };
  }

  #key(): string {
    return clientKeyText({ client: this.#name, n: ++this.#n });
  }

  #drawMembers() {
    const { random, tenants, reusesIds, usesOrderedKeys } = this.#apps;
    return Array.from({ length: random.pick([1, 1, 4]) }, () => ({
      ...this.#drawRef(),
      input: { n: ++this.#n, run: 0, flow: random.hex(8) },
      keepFirst: this.#n % 3 !== 0,
      tenant: random.pick(tenants) || null,
      delay: random.pick([null, null, 3_000]),
      priority: random.pick([null, null, 1]),
      ...(usesOrderedKeys &&
        random.chance(0.6) && { concurrency: { key: random.pick(["a", "b", "c"]), hold: true } }),
      ...(reusesIds &&
        random.chance(0.8) && { reuseId: true, callKey: `${this.#name}-${this.#n}` }),
    }));
  }

  /** Enqueues many short jobs with new ids, which are sent ahead once their kind has been measured. */
  burst(count: number): void {
    const members = Array.from({ length: count }, () => ({
      task: "legacy",
      id: `${this.#name}-${++this.#n}`,
      input: { n: this.#n, run: 0, flow: emptyFlow },
    }));
    this.#begin(this.#enqueue(members));
  }

  /** With `reuseId`, it repeats the call later, because a resend seldom comes after the job's end. */
  #enqueueNew(): void {
    const { world, random, reusesIds } = this.#apps;
    const members = this.#drawMembers();
    const enqueue = () => this.#begin(this.#enqueue(members));
    enqueue();
    if (!reusesIds) return;
    world.timeline.after(random.float() * 12_000, "a repeat", () => void (world.calm || enqueue()));
  }

  async #enqueue(jobs: readonly Member[]): Promise<void> {
    const { world, checker } = this.#apps;
    const bytes = Buffer.from(JSON.stringify({ jobs }));
    const call = { ...callOf("POST"), params: undefined, body: undefined, bytes };
    const items = await this.#caller.call(async ({ context, since }) => {
      const body = await handleEnqueue(context, call);
      // It never sends its response by itself.
      const answer = (body instanceof JsonText ? JSON.parse(String(body.text)) : body) as {
        items: Item[];
      };
      for (const [i, ref] of jobs.entries()) {
        const item = answer.items[i] ?? world.fail("a member of an enqueue has no answer");
        if (!("jobId" in item)) continue;
        checker.ids.found(ref, since, item.jobId, item.created);
        checker.ids.matches(ref, item);
        if (ref.callKey !== undefined) checker.ids.foundForReuse(ref.callKey, item);
      }
      return answer.items;
    });
    const open = jobs.filter((_, i) => {
      const item = items[i];
      if (!item || !("problem" in item)) return false;
      if (["unknown_task", "not_yet", "conflict"].includes(item.problem.code)) return false;
      world.check(isRepeated(item.problem), `an enqueue gets ${item.problem.code}`);
      return true;
    });
    if (open.length === 0) return;
    // A queue stays full for long.
    if (this.#apps.rooms) await this.#pause(2_000);
    await this.#enqueue(open);
  }

  /** Nobody asks again after `not_found`, so it must be true. */
  #byId<T>(ref: CallerRef, route: Route<T>, isGone = () => false): Promise<T> {
    return this.#caller.call((serving) =>
      asLeader(serving.context, () => route(serving)).catch((error: unknown) => {
        if (error instanceof SkeinError && error.code === "not_found" && !isGone())
          this.#apps.checker.ids.missed(ref, serving.since);
        throw error;
      }),
    );
  }

  /** The retry of a job whose id was reused has only its own id. */
  send(to: CallerRef | { readonly job: string }, name: string): void {
    const { world, checker, reusesIds } = this.#apps;
    const value = `${this.#name} ${++this.#n}`;
    const key = reusesIds ? this.#key() : undefined;
    // Both routes have the same handler.
    const params = { ...to, name } as CallerRef & { name: string };
    const keepFirst = this.#n % 2 === 0;
    const call = { ...callOf("POST", key), params, body: { value, keepFirst } };
    const event = { name, value: JSON.stringify(value) };
    let job = 0;
    const route: Route<void> = async ({ context, asked }) => {
      const target = () => {
        const { pin, job: found = 0 } = asked.find((one) => one.kind === "sendEvent") ?? {};
        return (pin && world.checker.keys.get(keyText(pin))) ?? found;
      };
      try {
        // It never sends its response by itself.
        const { outcome } = (await handleSendEvent(context, call)) as { outcome: EventOutcome };
        checker.steps.told(target(), event, outcome);
        if (outcome === "duplicate" && !keepFirst) checker.steps.compared(target(), event, true);
        if (key && outcome === "accepted") checker.ids.accepted(value, target());
      } catch (error) {
        if (error instanceof SkeinError && error.code === "conflict")
          checker.steps.compared(target(), event, false);
        throw error;
      } finally {
        job = target();
      }
    };
    // A repeat means the job that the first request found, even if a newer job has the id.
    const isGone = () => reusesIds && checker.ids.deleted.has(job);
    this.#begin("job" in to ? this.#caller.call(route) : this.#byId(to, route, isGone));
  }

  #change(params: CallerRef): Promise<unknown> {
    const { random, world } = this.#apps;
    const soon = new Date(1_700_000_000_000 + world.timeline.now + 4_000).toISOString();
    const body = random.pick([{ priority: random.between(0, 2) }, { at: "now" }, { at: soon }]);
    return this.change(params, body);
  }

  change(params: CallerRef, body: { at?: string; priority?: number }): Promise<unknown> {
    const call = { ...callOf("PATCH", this.#key()), params, body };
    return this.#byId(params, ({ context }) => handleChangeJob(context, call));
  }

  /** The master's clock may have been wrong by an hour when the job got its time. */
  runNow(ref: CallerRef): void {
    this.#begin(this.change(ref, { at: "now" }));
  }

  #retry(params: CallerRef): Promise<unknown> {
    const body = { fromStart: startsAnew(params), again: startsAnew(params), force: true };
    const call = { ...callOf("POST", this.#key()), params, query: {}, body };
    const { world, checker } = this.#apps;
    const key = keyText({ kind: "client", client: this.#name, n: this.#n, fingerprint: "" });
    // A repeat means the retry that the first request made, even if a newer job has the id.
    const isGone = () => checker.ids.deleted.has(world.checker.keys.get(key) ?? 0);
    return this.#byId(params, ({ context }) => handleRetryNamedJob(context, call), isGone);
  }

  /** As the real producer does, it finds the job's own id first, and sends that. */
  async #delete(params: CallerRef): Promise<void> {
    const { ids } = this.#apps.checker;
    const { id, number } = await this.#byId(params, ({ context }) =>
      findByCaller(context, { ...callOf("GET"), params }),
    );
    ids.mayDelete(number);
    const call = { ...callOf("DELETE"), params: { job: id }, body: undefined };
    await this.#caller.call(async ({ context }) => {
      await asLeader(context, () => handleDeleteJob(context, call));
      ids.deleteAcked(number);
    });
  }
}
