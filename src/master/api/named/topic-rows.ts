// Keeps the outbox's messages to one topic in order while some of them wait for a subscriber or for room (C17).
//
// A refused row is retried after all new rows. So a topic that may have waiting rows is closed, and its new rows are
// refused too. It reopens between two rounds, when all its rows are reset to new. A new leader knows nothing about
// waiting rows, and begins with every topic closed.

import type { State } from "../../../core/state.ts";
import { noSubscribers } from "../../../core/topics/publish.ts";
import type { OutboxTable } from "../../../journal/postgres/outbox.ts";
import type { Clock } from "../../../lib/clock.ts";
import { lacksRoom, type SkeinError } from "../../../protocol/errors.ts";
import { addressOf, topicAt } from "../../../protocol/model/topics.ts";
import type { Loop } from "../../deciding/loop/loop.ts";
import { toError } from "../../deciding/loop/propose.ts";
import { Sequence } from "../../deciding/loop/sequence.ts";
import type { Member } from "./members.ts";

interface Ports {
  readonly table: Pick<OutboxTable, "wake">;
  readonly loop: Pick<Loop, "peek">;
  readonly clock: Clock;
}

/** Any refused row is retried after this long. */
const fullMs = 60_000;

export class TopicRows {
  readonly #ports: Ports;
  #term = 0;
  /** The sequence of each open topic in this round, by its address. */
  #open = new Map<string, Sequence>();
  readonly #full = new Map<string, { readonly until: number; readonly error: SkeinError }>();

  constructor(ports: Ports) {
    this.#ports = ports;
  }

  /** Call this before a round reads its rows. */
  async open(term: number): Promise<void> {
    const { table, loop, clock } = this.#ports;
    for (const [address, { until }] of this.#full)
      if (until <= clock.now()) this.#full.delete(address);
    const addresses = loop.peek(subscribed).filter((address) => !this.#full.has(address));
    const closed = addresses.filter((address) => term !== this.#term || !this.#open.has(address));
    if (closed.length > 0) await table.wake(closed);
    this.#term = term;
    this.#open = new Map(addresses.map((address) => [address, this.#sequenceOf(address)]));
  }

  /** A conflict concerns one message, such as that of a tenant that is being erased. */
  #sequenceOf(address: string): Sequence {
    const isOrdered = this.#ports.loop.peek((state) => hasOrderedKey(state, address));
    return new Sequence(({ code }) => isOrdered && code !== "conflict");
  }

  /** Returns what to enqueue for a row, or why it must wait. */
  admit(member: Member): Member | SkeinError {
    const { topic } = member;
    if (topic === undefined) return member;
    const sequence = this.#open.get(member.task);
    if (sequence) return { ...member, sequence };
    const full = this.#full.get(member.task);
    return full?.error ?? toError(this.#ports.loop.peek((state) => noSubscribers(state, topic)));
  }

  /** Call this for each refused row. Without an ordered key, nothing is gained by making later messages wait for room. */
  refused(address: string, error: SkeinError): void {
    if (!this.#open.has(address)) return;
    const { loop, clock } = this.#ports;
    const isFull =
      (lacksRoom(error) || error.kind.status === 507) &&
      loop.peek((state) => hasOrderedKey(state, address));
    if (isFull) this.#full.set(address, { until: clock.now() + fullMs, error });
    if (isFull || error.code === "no_subscribers") this.#open.delete(address);
  }
}

function subscribed({ topics }: State): string[] {
  return [...topics].flatMap(([name, { subscriptions }]) =>
    subscriptions.size > 0 ? addressOf(name) : [],
  );
}

function hasOrderedKey({ topics }: State, address: string): boolean {
  const all = topics.get(topicAt(address) ?? "")?.subscriptions.values() ?? [];
  return [...all].some(({ task }) => task.concurrency?.hold);
}
