// One connection from a worker to a master, from the dial to its end. It stands in for the worker's real
// socket, but ends after a silence at once. The real one awaits its replacement (test/silent-sessions.test.ts).

import { limits } from "../../src/protocol/limits.ts";
import { protocolVersion, protocolVersionMin } from "../../src/protocol/messages.ts";
import type { MasterMessage, WorkerHello, WorkerMessage } from "../../src/protocol/messages.ts";
import { decodeFrame, encodeFrame } from "../../src/worker/sessions/frames.ts";
import { restAfter } from "../../src/worker/sessions/rest.ts";
import type { SimMaster } from "./master.ts";
import { checkMs, dial, dialMs, pingMs, type Link, type Place } from "./network.ts";
import type { Process } from "./process.ts";
import type { World } from "./world.ts";

/** The worker incarnation that dials. */
export interface Dialler extends Place {
  readonly id: string;
  readonly incarnation: string;
  /** The journal position and term that it reports in its hello. */
  readonly seen: Pick<WorkerHello, "position" | "term">;
}

export interface DialledEvents {
  readonly onWelcome: () => void;
  readonly onMessages: (messages: readonly MasterMessage[]) => void;
  /** `refusal` is the error code, if the master refused the worker. */
  readonly onEnd: (reason: string, refusal?: string) => void;
}

export class Dialled {
  readonly master: SimMaster;
  readonly #world: World;
  readonly #process: Process;
  readonly #node: string;
  readonly #events: DialledEvents;
  readonly #abort: (how: "drop" | "vanish") => void;
  #link: Link | undefined;
  #sent = 0;
  #received = 0;
  #heardAt: number;
  #spokeAt: number;
  #checkedAt: number;
  #restMs = 0;
  #welcomed = false;
  #ended = false;

  constructor(world: World, life: Dialler, master: SimMaster, events: DialledEvents) {
    this.#world = world;
    this.#process = life.process;
    this.#node = life.node;
    this.master = master;
    this.#events = events;
    this.#heardAt = this.#spokeAt = this.#checkedAt = this.#process.clock.now();
    this.#abort = dial(world, {
      caller: life,
      target: master,
      timeoutMs: dialMs,
      accept: (link) => master.life?.acceptWorker(link, world.tokens.heldBy(life.node)),
      connected: (link) => this.#connected(link, life),
      failed: (why) => this.end(why),
    });
    this.#process.clock.after(checkMs, () => this.#check());
  }

  #connected(link: Link, life: Dialler): void {
    this.#link = link;
    this.#heardAt = this.#process.clock.now();
    link.listen("dialler", {
      receive: (bytes) => this.#receive(bytes),
      closed: (reason) => this.end(reason),
    });
    const protocol = [protocolVersionMin, protocolVersion] as const;
    const { id, incarnation } = life;
    const { journalId } = this.#world.store;
    const hello = { protocol, version: "0.0.0", id, incarnation, journalId, ...life.seen };
    this.send([{ kind: "hello", ...hello, ...(this.#world.rests && { mayRest: true }) }]);
  }

  send(messages: readonly WorkerMessage[]): void {
    if (this.#ended) return;
    this.#link?.send("dialler", encodeFrame([++this.#sent, this.#received, messages]));
    this.#spokeAt = this.#process.clock.now();
  }

  #receive(bytes: Uint8Array): void {
    if (this.#ended) return;
    const [n, , messages] = decodeFrame(bytes);
    this.#world.check(n === ++this.#received, `frame ${n} after ${this.#received - 1}`);
    this.#heardAt = this.#process.clock.now();
    const refusal = messages.find((message) => message.kind === "refuse");
    if (refusal) return this.end(refusal.message, refusal.code);
    let rest = messages;
    if (!this.#welcomed && messages[0]?.kind === "welcome") {
      this.#welcomed = true;
      this.#events.onWelcome();
      rest = messages.slice(1);
    }
    const { periodMs, mustRespond } = restAfter(this.#restMs, messages);
    this.#restMs = periodMs;
    if (mustRespond) this.#world.rests?.responds(this.#node, this.master.node, messages);
    const sent = this.#sent;
    if (rest.length > 0) this.#events.onMessages(rest);
    if (mustRespond && this.#sent === sent) this.send([]);
  }

  #check(): void {
    if (this.#ended) return;
    const now = this.#process.clock.now();
    const stalled = now - this.#checkedAt - checkMs;
    if (stalled > checkMs) this.#heardAt += stalled;
    this.#checkedAt = now;
    const silentMs = now - this.#heardAt - Math.max(0, this.#restMs - pingMs);
    if (this.#link && silentMs > limits.suspectAfterMs) return this.end("nothing heard");
    this.#process.clock.after(checkMs, () => this.#check());
    if (this.#welcomed && this.#restMs === 0 && now - this.#spokeAt > pingMs - checkMs)
      this.send([]);
  }

  end(reason: string, refusal?: string): void {
    if (this.#ended) return;
    this.#ended = true;
    this.#abort("drop");
    this.#events.onEnd(reason, refusal);
  }

  /** The process is dead. */
  drop(how: "drop" | "vanish"): void {
    this.#ended = true;
    this.#abort(how);
  }
}
