// The outside world: a bank, a box office, a carrier, a language model, a fraud check and a social network. All but
// the last two honor idempotency keys. They can be slow or down, write what they do in a ledger, and know nothing of Skein.

import type { TaskContext } from "../../src/sdk/task-context.ts";
import { never } from "../../src/worker/steps/step-port.ts";
import type { Random } from "../simulator/random.ts";
import { has, type Order } from "./customers.ts";
import type { Report } from "./report.ts";
import { pause } from "./virtual-time.ts";

export const wholeTicket = "admit one to row seven";
export const screeningFailed = "the screening failed";
export const feesDown = "no fee can be paid";
export const feesCalledOff = "the sale was called off";
export const noDeposit = "no deposit was paid";
export const postRefused = "the connection was refused";

export interface Caller {
  readonly id: string;
  readonly version: number;
  readonly isDead: boolean;
  /** When it crashed or was told to stop. It is `Infinity` until then. */
  readonly leftAt: number;
  /** The jobs for which its worker has emitted a `problem`. */
  readonly jobsWithProblems: ReadonlySet<string>;
}

/** Where a call comes from. */
export interface Source {
  readonly caller: Caller;
  readonly order: Order;
  readonly job: string;
  readonly task: string;
  /** What the job's schema has drawn. `of` is a key of the job, so a plain retry and the undo have the same. */
  readonly input?: { readonly of: string; readonly drawn: string } | undefined;
}

/** What an order knows about one gift: its key if it was sent, and also if it bounced. */
export interface Receipt {
  readonly friend: string;
  readonly owner: string;
  readonly sent?: string | undefined;
  readonly bounced?: string | undefined;
}

export interface PackingList {
  readonly receipts?: readonly Receipt[];
  /** The gifts that a step has recorded as sent, and those that this attempt saw at the same point. */
  readonly noted?: { readonly first: string; readonly now: string } | undefined;
}

interface Post {
  readonly step: "announce" | "apologize";
  readonly isOnce: boolean;
}

/** One try of the fraud check or of a bid. `abortedAt` and `isAborted` are about the signal of its step. */
interface Try {
  readonly id: string;
  abortedAt?: number;
  end?: {
    readonly at: number;
    readonly hasThrown: boolean;
    readonly isAborted: boolean;
    isAttemptAborted: boolean;
  };
}

/**
 * An observation by a task, not an effect. It has "reached" or "passed" a post, and "accepted" or "waived" a fraud
 * check. Its undo was "told" that the post may have been made, or was left "untold". It has paid the fees that
 * are "bonded". The last five are the stages of a race.
 */
type Mark =
  | "reached"
  | "passed"
  | "accepted"
  | "waived"
  | "told"
  | "untold"
  | "posted"
  | "told of a refusal"
  | "bonded"
  | "racing"
  | "closed"
  | "bid ended"
  | "bid dropped"
  | "bid kept";

/** A payment, a hold and a shipment are identified by the keys that created them. */
type Action =
  | { readonly kind: "hold" | "charge" | "deposit" | "mail" | "bond" | "upload" }
  | { readonly kind: "fee"; readonly bonds: readonly string[] }
  | { readonly kind: "transfer"; readonly reference: string }
  | { readonly kind: "cheque"; readonly reference: string }
  | { readonly kind: "void"; readonly reference: string }
  | { readonly kind: "refund" | "release" | "recall" | "unbond"; readonly of: string }
  | { readonly kind: "gift"; readonly friend: string }
  | { readonly kind: "wish"; readonly friend: string; readonly owner: string }
  | { readonly kind: "mark"; readonly what: Mark }
  | ({ readonly kind: "post" } & Post)
  | ({ readonly kind: "try" } & Try)
  | ({ readonly kind: "bid" } & Try)
  | ({
      readonly kind: "ship";
      readonly payments: readonly string[];
      readonly ticket: string | undefined;
    } & PackingList);

export type Entry = Action &
  Omit<Source, "caller"> & { readonly key: string; readonly at: number; readonly caller?: Caller };
export type EntryOf<Kind> = Entry & { readonly kind: Kind };

interface Request {
  readonly kind: Action["kind"] | "write" | "verify";
  readonly key?: string;
  readonly of?: string;
  readonly isOnce?: boolean;
}

/** A request to a provider, whether or not it had an effect. */
export interface Call extends Source, Request {
  readonly at: number;
  failedAt?: number;
}

export type ProviderClient = ReturnType<Providers["clientFor"]>;
export type Connect = (
  order: Order,
  ctx: TaskContext<undefined>,
  input?: Source["input"],
) => ProviderClient;
/** "write" makes the model slower than the timeout of a job, and the others reject calls. */
export type Outage = Action["kind"] | "write";

export class Providers {
  readonly ledger: Entry[] = [];
  readonly calls: Call[] = [];
  /** The calls that have not returned. */
  readonly inFlight = new Set<Source>();
  outages: readonly Outage[] = [];
  /** The share of responses that are lost after the call has taken effect. */
  lossRate = 0.03;
  /** Whether the bank, while it rejects refunds, also loses the response to every charge. */
  losesCharges = false;
  /** The share of the gifts for Eve that fail. Half of those have been delivered nevertheless. */
  bounceRate = 0;
  /** The share of posts and fraud checks that fail or are slow. */
  faultRate = 0;
  /** Its post or its verification gets no response for now. */
  stalled: Source | undefined;
  /** It sees each call and each mark. */
  watcher: ((source: Source, kind: string) => void) | undefined;
  onCall: (source: Source, kind: Request["kind"]) => void = () => {};
  onRace: (source: Source) => void = () => {};
  readonly #random: Random;
  readonly #report: Report;

  constructor(random: Random, report: Report) {
    this.#random = random;
    this.#report = report;
  }

  clientFor(source: Source) {
    const call = (key: string, action: Action) =>
      this.#serve(source, { ...action, key }, () => this.#perform(source, key, action));
    return {
      hold: (key: string) => call(key, { kind: "hold" }),
      charge: (key: string) => call(key, { kind: "charge" }),
      mail: (key: string) => call(key, { kind: "mail" }),
      upload: (key: string) => call(key, { kind: "upload" }),
      bond: (key: string) => call(key, { kind: "bond" }),
      unbond: (key: string, of: string) => call(key, { kind: "unbond", of }),
      fee: (key: string, bonds: readonly string[]) => call(key, { kind: "fee", bonds }),
      verify: () => this.#serve(source, { kind: "verify" }, () => this.#verify(source)),
      transfer: (key: string, reference: string) => call(key, { kind: "transfer", reference }),
      cheque: (key: string, reference: string) => call(key, { kind: "cheque", reference }),
      voidPayouts: (key: string, reference: string) => call(key, { kind: "void", reference }),
      bid: (key: string, attempt: AbortSignal) =>
        this.#serve(source, { kind: "bid" }, () => this.#bid(source, key, attempt)),
      gift: (key: string, friend: string) =>
        this.#serve(source, { kind: "gift" }, () => this.#deliver(source, key, friend)),
      wish: (key: string, friend: string, owner: string) => {
        if (source.caller.isDead || this.ledger.some((entry) => entry.key === key)) return;
        this.ledger.push({ ...source, kind: "wish", key, friend, owner, at: Date.now() });
      },
      ship: (key: string, payments: readonly string[], ticket?: string, list?: PackingList) =>
        call(key, { kind: "ship", payments, ticket, ...list }),
      refund: (key: string, of: string) => call(key, { kind: "refund", of }),
      release: (key: string, of: string) => call(key, { kind: "release", of }),
      recall: (key: string, of: string) => call(key, { kind: "recall", of }),
      write: (signal: AbortSignal) =>
        this.#serve(source, { kind: "write" }, () => this.#write(source, signal)),
      post: (key: string, post: Post, busyError: () => unknown) =>
        this.#serve(source, { kind: "post", ...post }, () =>
          this.#post(source, { ...post, key }, busyError),
        ),
      screen: (key: string, attempt: AbortSignal, step: AbortSignal | undefined) =>
        this.#serve(source, { kind: "try" }, () => this.#screen(source, key, attempt, step)),
      mark: (what: Mark, key: string) => {
        if (source.caller.isDead) return;
        this.ledger.push({ ...source, kind: "mark", what, key, at: Date.now() });
        if (what === "racing") this.onRace(source);
        if (/^(racing|closed|bid)/.test(what)) this.#say(source, what);
        this.watcher?.(source, what);
      },
    };
  }

  async #serve(source: Source, request: Request, respond: () => Promise<string>): Promise<string> {
    if (source.caller.isDead) return never();
    const call: Call = { ...source, ...request, at: Date.now() };
    this.calls.push(call);
    this.onCall(source, call.kind);
    this.watcher?.(source, call.kind);
    this.inFlight.add(source);
    const response = respond();
    response.catch(() => (call.failedAt = Date.now()));
    return response.finally(() => this.inFlight.delete(source));
  }

  async #perform(source: Source, key: string, action: Action): Promise<string> {
    const of = "of" in action ? ` of ${action.of.slice(0, 6)}` : "";
    const text = `${action.kind} ${key.slice(0, 6)}${"friend" in action ? ` for ${action.friend}` : of}`;
    if (this.outages.some((outage) => outage === action.kind)) {
      this.#say(source, `${text}: the provider is down`);
      throw new Error(action.kind === "fee" ? feesDown : "the provider is down");
    }
    const isKnown = (wanted: string) => this.ledger.some((entry) => entry.key === wanted);
    const hasEffect = !isKnown(key) && (!("of" in action) || isKnown(action.of));
    if (hasEffect) this.ledger.push({ ...source, ...action, key, at: Date.now() });
    this.#say(source, hasEffect ? text : `${text}: no effect`);
    await pause(this.#random.pick(latenciesOf(action)));
    // An order falls back on a cheque after any failed transfer, so that failure must be certain.
    if (action.kind === "transfer") return key;
    const isLost = this.losesCharges && action.kind === "charge" && this.outages.includes("refund");
    if (!this.#random.chance(this.lossRate) && !isLost) return key;
    this.#say(source, `${text}: the response is lost`);
    throw new Error("the response was lost");
  }

  async #deliver(source: Source, key: string, friend: string): Promise<string> {
    const deliver = () => this.#perform(source, key, { kind: "gift", friend });
    if (!friend.startsWith("eve") || !this.#random.chance(this.bounceRate)) return deliver();
    if (this.#random.chance(0.5)) await deliver();
    this.#say(source, `gift ${key.slice(0, 6)} for ${friend}: bounced`);
    throw new Error(`bounced ${key}`);
  }

  async #verify(source: Source): Promise<string> {
    this.#say(source, "the account is verified");
    do await pause(20);
    while (this.stalled === source);
    return "verified";
  }

  /** Like the streams of model clients, it ends without an error when its signal aborts. */
  async #write(source: Source, signal: AbortSignal): Promise<string> {
    const wordMs = this.outages.includes("write") ? 900 : 100;
    const words: string[] = [];
    for (const word of wholeTicket.split(" ")) {
      if (signal.aborted) break;
      words.push(word);
      await pause(wordMs);
    }
    const reason = signal.aborted ? ` (${String(signal.reason)})` : "";
    if (/time/.test(reason)) this.#report.hit("timeout", source.order.customer.features);
    this.#say(source, `the model wrote "${words.join(" ")}"${reason}`);
    return words.join(" ");
  }

  /** Unless the connection is refused, the post has been made. */
  async #post(source: Source, post: Post & { key: string }, busyError: () => unknown) {
    if (this.outages.includes("post")) {
      this.#say(source, `${post.step} ${post.key.slice(0, 6)}: refused`);
      await pause(this.#random.pick([5, 30, 150]));
      throw new Error(postRefused);
    }
    this.ledger.push({ ...source, ...post, kind: "post", at: Date.now() });
    const fault =
      this.#random.chance(this.faultRate / 2) && this.#random.pick(["lost", "busy", "slow"]);
    this.#say(source, `${post.step} ${post.key.slice(0, 6)}${fault ? `: ${fault}` : ""}`);
    await pause(fault === "slow" ? 800 : this.#random.pick([5, 30, 150]));
    while (this.stalled === source) await pause(50);
    if (fault === "lost") throw new Error("the response was lost");
    if (fault === "busy") throw busyError();
    return post.key;
  }

  /** After an abort, a slow check throws, returns at once, or returns much later. */
  async #screen(
    source: Source,
    key: string,
    attempt: AbortSignal,
    step: AbortSignal | undefined,
  ): Promise<string> {
    const id = `try ${entriesOf("try", this.ledger).length + 1}`;
    const entry: EntryOf<"try"> = { ...source, kind: "try", key, id, at: Date.now() };
    this.ledger.push(entry);
    const isTimed = has(source.order.customer, "stepTimeout");
    const faults = isTimed ? ["fails", "fails slowly", "stops", "lingers"] : ["fails"];
    const fault = this.#random.chance(this.faultRate) ? this.#random.pick(faults) : "";
    this.#say(source, `screening, ${id} ${fault}`);
    const aborted = new Promise<void>((resolve) => {
      step?.addEventListener("abort", () => {
        if (!entry.end) entry.abortedAt = Date.now();
        resolve();
      });
    });
    if (fault === "" || fault === "fails") await pause(this.#random.pick([5, 30, 150]));
    else await Promise.race([pause(1_200), fault === "lingers" ? never() : aborted]);
    const hasThrown = fault.startsWith("fails");
    const isAborted = step?.aborted === true;
    endTry(entry, { hasThrown, isAborted }, attempt);
    if (hasThrown) throw new Error(screeningFailed);
    return id;
  }

  async #bid(source: Source, key: string, attempt: AbortSignal): Promise<string> {
    const id = `bid ${entriesOf("bid", this.ledger).length + 1}`;
    const entry: EntryOf<"bid"> = { ...source, kind: "bid", key, id, at: Date.now() };
    this.ledger.push(entry);
    const hasThrown = this.outages.includes("bid") && this.#random.chance(0.8);
    const ms = this.#random.pick([5, 30, 600]);
    this.#say(source, `${id} ${hasThrown ? "fails" : "succeeds"} in ${ms} ms`);
    await pause(ms);
    endTry(entry, { hasThrown, isAborted: false }, attempt);
    if (hasThrown) throw new Error("the bid failed");
    return id;
  }

  #say({ order, task, job, caller }: Source, text: string): void {
    this.#report.say(`    ${order.id} ${task} ${job.slice(0, 6)} on ${caller.id}: ${text}`);
  }
}

/** A batch must fit into its order's timeout, and an upload leaves time for a second retry. */
function latenciesOf({ kind }: Action): readonly number[] {
  if (["bond", "fee", "transfer", "cheque"].includes(kind)) return [5, 20, 60];
  return kind === "upload" ? [30, 900] : [5, 5, 30, 150, 500];
}

function endTry(
  entry: Try,
  how: { hasThrown: boolean; isAborted: boolean },
  attempt: AbortSignal,
): void {
  const end = { ...how, at: Date.now(), isAttemptAborted: attempt.aborted };
  entry.end = end;
  // An abort that arrives while the failure is being recorded decides how the attempt ends. A suspension also aborts
  // the signal, but only after the record.
  void pause(100).then(() => {
    end.isAttemptAborted ||= attempt.aborted && !/suspend/i.test(String(attempt.reason));
  });
}

/** The order's entries of one kind that have not been reversed. */
export function standing(kind: Entry["kind"], { id }: Order, ledger: readonly Entry[]): Entry[] {
  return ledger.filter(
    (entry) => entry.kind === kind && entry.order.id === id && !reversalOf(entry.key, ledger),
  );
}

export function entriesOf<Kind extends Entry["kind"]>(
  kind: Kind,
  ledger: readonly Entry[],
): EntryOf<Kind>[] {
  return ledger.filter((entry): entry is EntryOf<Kind> => entry.kind === kind);
}

export function isStanding(key: string, ledger: readonly Entry[]): boolean {
  return ledger.some((entry) => entry.key === key) && !reversalOf(key, ledger);
}

export function reversalOf(key: string, ledger: readonly Entry[]): Entry | undefined {
  return ledger.find((entry) => "of" in entry && entry.of === key);
}
