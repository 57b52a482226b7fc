// Client requests to the masters. A request or response can be late or lost, and the client times out. A
// client asks the master that was named as leader, or tries them in turn. Requests go straight to the loop,
// without HTTP handlers.

import type { AnswerOf, Request } from "../../src/core/machine.ts";
import type { Refusal } from "../../src/core/refusal.ts";
import type { MasterLife } from "./master-life.ts";
import type { Parts } from "./master-parts.ts";
import type { SimMaster } from "./master.ts";
import type { World } from "./world.ts";

const giveUpMs = 8_000;

/** A master that takes a request. */
export interface Taker extends Parts {
  readonly life: MasterLife;
}

/** One client machine's access to the masters. */
export class SimApi {
  readonly node: string;
  /** The master that is asked next. */
  #target: number;
  readonly #world: World;

  constructor(world: World, node: string) {
    this.#world = world;
    this.node = node;
    this.#target = world.random.clients.between(0, world.masters.length - 1);
  }

  /** `done` is called once: with the answer, or with null when none came. */
  call<R extends Request>(
    make: (taker: Taker) => R,
    onAnswer: (answer: AnswerOf<R>) => void,
    done: (answer: AnswerOf<R> | null) => void,
  ): void {
    const handle = (taker: Taker, reply: (answer: AnswerOf<R>) => void) =>
      taker.loop.request(make(taker), 256, (given) => {
        onAnswer(given);
        reply(given);
      });
    this.ask(handle, done);
  }

  /** The same for any route. `handle` runs in the master. */
  ask<A extends { readonly ok: true } | Refusal>(
    handle: (taker: Taker, reply: (answer: A) => void) => void,
    done: (answer: A | null) => void,
  ): void {
    const master = this.#next();
    this.reach(master, (taker, answer, dead) => {
      if (taker === null) {
        this.#learn(master, null);
        return done(null);
      }
      handle(taker, (given) => {
        answer(() => {
          if (dead()) return;
          this.#learn(master, given);
          done(given);
        });
      });
    });
  }

  /**
   * Delivers a request to one master. `taken` gets that master, or null after a refusal or timeout. It passes
   * `answer` the code to run at the client. `dead` returns true once the client has stopped waiting.
   */
  reach(
    master: SimMaster,
    taken: (
      taker: Taker | null,
      answer: (arrives: () => void) => void,
      dead: () => boolean,
    ) => void,
  ): void {
    const { timeline, random, knobs, network, store } = this.#world;
    const { era } = store;
    const wire = network.between(this.node, master.node);
    let over = false;
    const fail = () => {
      if (over) return;
      over = true;
      taken(
        null,
        () => {},
        () => true,
      );
    };
    timeline.after(giveUpMs, "client gives up", fail);
    timeline.after(wire.delay(this.node), "request", () => {
      const { life, listening } = master;
      if (master.machineDown || store.era !== era) return;
      if (!life || !listening) {
        return void timeline.after(wire.delay(master.node), "refused", fail);
      }
      listening.enter("request", () => {
        if (!life.parts) return;
        const answer = (arrives: () => void) => {
          if (random.clients.chance(this.#world.calm ? 0 : knobs.lostAnswers)) return;
          timeline.after(wire.delay(master.node), "answer", () => {
            if (store.era !== era) return;
            arrives();
            over = true;
          });
        };
        taken({ ...life.parts, life }, answer, () => over);
      });
    });
  }

  #next(): SimMaster {
    const { masters } = this.#world;
    const master = masters[this.#target % masters.length];
    if (!master) return this.#world.fail("there is no master");
    return master;
  }

  /** Picks the next master to ask: the leader that the answer names, or the next in the list. */
  #learn(master: SimMaster, answer: { readonly ok: true } | Refusal | null): void {
    if (answer?.ok === true) return;
    if (answer !== null && !unknown.has(answer.code)) return;
    const { masters } = this.#world;
    const at = masters.indexOf(master);
    const named = masters.findIndex(({ address }) => address === answer?.leader);
    this.#target = named >= 0 && named !== at ? named : (at + 1) % masters.length;
  }

  /** Retries until the request succeeds or is refused permanently. */
  insist<R extends Request>(
    make: (taker: Taker) => R,
    onAnswer: (answer: AnswerOf<R>) => void,
    done: (answer: AnswerOf<R>, tries: Tries) => void,
    tries: Tries = { lost: 0, refused: 0 },
  ): void {
    const { timeline, random } = this.#world;
    this.call(make, onAnswer, (answer) => {
      if (answer === null || (!answer.ok && unknown.has(answer.code))) tries.lost++;
      else if (answer.ok || !passing.has(answer.code)) return done(answer, tries);
      else {
        tries.refused++;
        const givesUp = !this.#world.calm && random.clients.chance(0.2);
        if (givesUp) return done(answer, tries);
      }
      const wait = random.clients.float() * 2_000;
      timeline.after(wait, "tries again", () => this.insist(make, onAnswer, done, tries));
    });
  }
}

/** How many tries had an unknown result, and how many got a temporary refusal. */
export interface Tries {
  lost: number;
  refused: number;
}

/** After these errors, the request may have taken effect or may still do so. */
const unknown = new Set(["outcome_unknown", "not_leading", "stalled"]);
const passing = new Set(["journal_full", "overloaded", "queue_full"]);
