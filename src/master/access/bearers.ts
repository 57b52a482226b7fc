// Finds the bearer of a token in this master's own state (D9).
//
// - The first use of a token waits until its entry is durable, and so does every refusal. Later uses wait for
//   nothing, so a named token costs one hash and two lookups.
// - A token is reported as unknown only after this master has read the journal to its end.

import { actingName, tokenStatus } from "../../core/tokens/token-table.ts";
import { isSessionEnded, type SessionClaim } from "../../core/tokens/session-table.ts";
import type { Token } from "../../core/state.ts";
import type { Clock } from "../../lib/clock.ts";
import { readState } from "../deciding/loop/propose.ts";
import type { Loop } from "../deciding/loop/loop.ts";
import type { Bearer } from "./bearer.ts";
import { cliTokenName, type DerivedTokens } from "./derived-tokens.ts";
import { inTime, type JournalEnd } from "./journal-end.ts";
import { tokenRefusal, unknownToken, unregisteredToken } from "./token-refusal.ts";

export interface BearersPorts {
  readonly loop: Loop;
  readonly clock: Clock;
  readonly journalEnd: JournalEnd;
}

interface Ports extends BearersPorts {
  readonly derived: DerivedTokens;
  readonly retentionClock: Pick<Clock, "wall">;
  /** Whether this master will register the token when it leads. */
  readonly isExpected: (hash: string) => boolean;
}

export class TokenAuthenticator {
  readonly derived: DerivedTokens;
  readonly #ports: Ports;
  /** The records that are known to be durable. The core replaces a record whenever it changes. */
  readonly #durable = new WeakMap<Token, Bearer>();

  constructor(ports: Ports) {
    this.#ports = ports;
    this.derived = ports.derived;
  }

  /** Returns the bearer if that needs no waiting. Otherwise call `find`. */
  known(hash: string): Bearer | undefined {
    const { loop, clock } = this.#ports;
    const token = loop.peek(({ tokens }) => tokens.get(hash));
    if (!token || tokenStatus(token, clock.wall()) !== "valid") return undefined;
    return this.#durable.get(token);
  }

  /**
   * A join is admitted even with a spent invitation, because it may repeat a join whose answer was lost. The
   * core decides that. @throws SkeinError `unauthorized`, `stalled`
   */
  async find(hash: string, isJoin = false): Promise<Bearer> {
    const { loop, clock, retentionClock } = this.#ports;
    const token = await inTime(this.#record(hash), clock);
    if (!token && loop.peek((state) => this.derived.isPending(state, hash, clock.wall())))
      return { hash, name: cliTokenName, party: "viewer", isPending: true };
    if (!token && this.#ports.isExpected(hash)) throw unregisteredToken();
    const party = token?.invitation ? "invitation" : token?.role;
    // The record of a master's join is only a receipt. It must not pass as the cluster's own token.
    if (!token || party === undefined || party === "master") throw unknownToken();
    const isAdmitted = isJoin && token.invitation;
    const refusal = !isAdmitted && tokenRefusal(token, clock.wall(), retentionClock.wall());
    if (refusal) throw refusal;
    const bearer = {
      hash,
      name: actingName(token),
      party,
      ...(token.shared && { shared: true }),
      ...(token.scope && { scope: token.scope }),
    } as const;
    this.#durable.set(token, bearer);
    return bearer;
  }

  isLoggedOut(session: SessionClaim): boolean {
    return this.#ports.loop.peek(({ endedSessions }) => isSessionEnded(endedSessions, session));
  }

  async #record(hash: string): Promise<Token | undefined> {
    const read = () => readState(this.#ports, ({ tokens }) => tokens.get(hash));
    const token = await read();
    if (token) return token;
    await this.#ports.journalEnd.reach();
    return read();
  }
}
