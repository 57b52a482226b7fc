// A swarm in virtual time, with the real picker and the real turns. Every link carries ten chunks a second in
// each direction, and its transfers share it evenly, as TCP connections do.

import { HandClock } from "../../lib/hand-clock.fixture.ts";
import { limits } from "../../protocol/limits.ts";
import { leastSent, Picker, type ChunkRequest, type AskEnd } from "./picker.ts";
import { Semaphore, type Release } from "./semaphore.ts";

export interface SwarmPlan {
  readonly readers: number;
  readonly chunks: number;
  readonly sources?: number;
  readonly seed?: number;
  /** This many readers fall silent half-way. */
  readonly dying?: number;
  /** This many readers have a link that is ten times slower. Nobody waits for them. */
  readonly slow?: number;
}

interface Member {
  readonly id: string;
  readonly picker: Picker;
  readonly turns: Semaphore;
  readonly sent: Uint32Array;
  readonly watchers: Member[];
  speed: number;
  sentChunks: number;
}

interface Flow {
  readonly from: Member;
  readonly to: Member;
  heardAt: number;
  left: number;
  release?: Release;
}

const stepMs = 20;
const chunkMs = 100;

export class Swarm {
  readonly #plan: SwarmPlan;
  readonly #clock = new HandClock();
  readonly #members: Member[] = [];
  readonly #sources: Member[];
  readonly #readers: Member[];
  readonly #flows = new Map<ChunkRequest, Flow>();
  #seed: number;
  readonly #random = () => (this.#seed = (this.#seed * 48_271) % 0x7f_ff_ff_ff) / 0x7f_ff_ff_ff;

  constructor(plan: SwarmPlan) {
    this.#plan = plan;
    this.#seed = plan.seed ?? 1;
    this.#sources = Array.from({ length: plan.sources ?? 1 }, () => this.#add(0));
    this.#readers = Array.from({ length: plan.readers }, () => this.#add(plan.chunks));
    for (const slow of this.#readers.slice(0, plan.slow ?? 0)) slow.speed = 0.1;
    for (const reader of this.#readers) {
      for (const { id } of this.#sources) reader.picker.setPeer(id, "complete");
      const others = this.#shuffled(this.#readers.filter((one) => one !== reader));
      for (const other of others.slice(0, limits.blobPeersMax - this.#sources.length)) {
        reader.picker.setPeer(other.id, "partial");
        other.watchers.push(reader);
      }
    }
  }

  #add(missing: number): Member {
    const member = {
      id: String(this.#members.length),
      picker: new Picker(missing, this.#random),
      turns: new Semaphore(this.#clock),
      sent: new Uint32Array(this.#plan.chunks),
      watchers: [],
      speed: 1,
      sentChunks: 0,
    };
    this.#members.push(member);
    return member;
  }

  #shuffled(members: readonly Member[]): Member[] {
    const drawn = members.map((member) => ({ member, lot: this.#random() }));
    return drawn.toSorted((a, b) => a.lot - b.lot).map(({ member }) => member);
  }

  /** Returns the time until the last reader is done, in transfers, and the copies that the sources sent. */
  run(): { time: number; copies: number } {
    const { chunks, dying = 0 } = this.#plan;
    const time = () => this.#clock.now() / (chunks * chunkMs);
    while (time() < 5 && this.#readers.some((one) => one.speed === 1 && !one.picker.isDone)) {
      if (time() >= 0.5) for (const reader of this.#readers.slice(0, dying)) reader.speed = 0;
      for (const reader of this.#shuffled(this.#readers)) if (reader.speed > 0) this.#ask(reader);
      this.#move();
      this.#clock.pass(stepMs);
      for (const [ask, { left, heardAt, release }] of this.#flows) {
        const silentMs = this.#clock.now() - heardAt;
        if (left < 1e-9) this.#end(ask, "arrived");
        else if (silentMs > limits.peerSilentMs) this.#end(ask, "failed");
        else if (silentMs > limits.chunkLateMs) release?.();
      }
    }
    const sent = this.#sources.reduce((sum, { sentChunks }) => sum + sentChunks, 0);
    return { time: time(), copies: sent / chunks };
  }

  #ask(to: Member): void {
    for (;;) {
      const ask = to.picker.next(this.#clock.now());
      const from = this.#members[Number(ask?.peer)];
      if (!ask || !from) return;
      const flow: Flow = { from, to, left: 1, heardAt: this.#clock.now() };
      this.#flows.set(ask, flow);
      if (from.speed === 0) continue;
      from.turns.take((release) => {
        if (!this.#flows.has(ask)) return release?.();
        if (!release) return this.#end(ask, "busy");
        flow.release = release;
        if (!to.picker.chose(ask, leastSent(from.sent, ask.chunks) ?? 0)) this.#end(ask, "dropped");
      });
    }
  }

  /** Hands out the links' capacity in a few rounds, so that what one flow cannot use goes to the others. */
  #move(): void {
    const links = () =>
      this.#members.map(({ speed }) => ({ left: (speed * stepMs) / chunkMs, users: 0 }));
    const [ups, downs] = [links(), links()];
    let moving = [...this.#flows.values()].flatMap((flow) => {
      const [up, down] = [ups[Number(flow.from.id)], downs[Number(flow.to.id)]];
      return flow.release && up && down ? [{ flow, up, down }] : [];
    });
    for (let round = 0; round < 4; round++) {
      moving = moving.filter(({ flow, up, down }) => Math.min(flow.left, up.left, down.left) > 0);
      for (const { up, down } of moving) for (const link of [up, down]) link.users++;
      for (const { flow, up, down } of moving) {
        const amount = Math.min(flow.left, up.left / up.users--, down.left / down.users--);
        for (const one of [flow, up, down]) one.left -= amount;
        flow.from.sentChunks += amount;
        flow.heardAt = this.#clock.now();
      }
    }
  }

  #end(ask: ChunkRequest, how: AskEnd): void {
    const flow = this.#flows.get(ask);
    if (!flow) return;
    this.#flows.delete(ask);
    const { id, picker, watchers } = flow.to;
    for (const other of picker.ended(ask, how, this.#clock.now())) this.#end(other, "dropped");
    flow.release?.();
    for (const watcher of how === "arrived" ? watchers : []) {
      if (picker.isDone) watcher.picker.setPeer(id, "complete");
      else watcher.picker.peerGained(id, ask.chunks);
    }
  }
}
