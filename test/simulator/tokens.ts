// Tokens in some runs: workers join by invitation, and an admin ends and replaces their tokens while they work.
// The requests are repeated, delayed and lost like all others. The real sessions must cut what has ended (D9).

import type { Effect } from "../../src/core/effect.ts";
import type { Entry } from "../../src/core/entry.ts";
import type { Request } from "../../src/core/machine.ts";
import { ownTokenName } from "../../src/protocol/model/cluster.ts";
import { SimApi } from "./api.ts";
import type { MasterLife } from "./master-life.ts";
import type { SimWorker } from "./worker.ts";
import type { World } from "./world.ts";

const actor = { name: ownTokenName };

export class Tokens {
  readonly #world: World;
  /** The hash that each worker shows when it dials. Before its first join it has the cluster's own token. */
  readonly #held = new Map<string, string>();
  readonly #joining = new Set<SimWorker>();
  #api: SimApi | undefined;

  constructor(world: World) {
    this.#world = world;
  }

  /** An ended token costs running work, so only the profile that allows such losses has tokens. */
  begin(): void {
    const { knobs, random, hosts } = this.#world;
    // These tokens are for one id each.
    if (hosts) return;
    if (knobs.profile !== "everything" || !random.tokens.chance(0.4)) return;
    this.#api = new SimApi(this.#world, "admin");
    this.#act();
  }

  heldBy(worker: string): string | undefined {
    return this.#held.get(worker);
  }

  #act(): void {
    const { timeline, random, workers, checker, calm } = this.#world;
    timeline.after(random.tokens.between(500, 6_000), "admin", () => this.#act());
    // A token is also gone if an older copy of the journal was put back.
    for (const worker of workers) {
      const hash = this.heldBy(worker.node);
      if (hash && checker.shadow.tokens.get(hash)?.ended !== null) this.#join(worker);
    }
    if (calm) return;
    const worker = random.tokens.pick(workers);
    if (!this.#held.has(worker.node) || random.tokens.chance(0.3)) return this.#join(worker);
    if (random.tokens.chance(0.3)) this.#ask({ kind: "endTokens", actor, name: worker.node });
  }

  /** The join says that the worker is not connected, as a leader would that cannot hear it. */
  #join(worker: SimWorker): void {
    if (this.#joining.has(worker)) return;
    this.#joining.add(worker);
    const { random, checker } = this.#world;
    const [invitation, hash, name] = [random.tokens.hex(16), random.tokens.hex(16), worker.node];
    const terms = { role: "worker", invitation: true, uses: 1 } as const;
    this.#ask({ kind: "makeToken", actor, hash: invitation, ...terms }, () =>
      this.#ask({ kind: "join", invitation, hash, name, on: name, connected: false }, (code) => {
        this.#joining.delete(worker);
        const isMade = checker.shadow.tokens.has(hash);
        this.#world.check(code !== "unauthorized" || !isMade, `D4: ${name} cannot repeat its join`);
        if (code !== "ok") return;
        this.#world.check(isMade, `D4: the join of ${name} is acknowledged and not durable`);
        if (!this.#held.has(name)) for (const wire of worker.wires) wire.reset();
        this.#held.set(name, hash);
      }),
    );
  }

  #ask(request: Request, done: (code: string) => void = () => {}): void {
    this.#world.timeline.trace(`admin: ${JSON.stringify(request)}`);
    this.#api?.insist(
      () => request,
      () => {},
      (answer) => done(answer.ok ? "ok" : answer.code),
    );
  }

  /** Checks an entry against the state before it. */
  before(entry: Entry): void {
    if (entry.kind !== "tokenMade") return;
    const world = this.#world;
    const { hash, name, from } = entry;
    for (const token of world.checker.shadow.tokens.values()) {
      world.check(token.hash !== hash, `D4: the token ${hash} is made twice`);
      world.check(from === null || token.from !== from, `D4: ${from} is used too often`);
      world.check(token.name !== name || token.ended !== null, `D4: ${name} has two tokens`);
    }
  }

  /** Checks a master that has just performed a batch. */
  performed(life: MasterLife, effects: readonly Effect[]): void {
    for (const effect of effects) {
      if (effect.kind !== "tokensEnded") continue;
      const kept = [...life.tokensOfSessions.values()].find((hash) => effect.hashes.includes(hash));
      this.#world.check(
        !kept,
        `D9: ${life.process.name} keeps a session of the ended token ${kept}`,
      );
    }
  }
}
