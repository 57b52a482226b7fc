// Decides which generation of a derived token is in use, and which one may be registered next (D22).
//
// - A generation is the hour on the master's clock and a number, so callers that ask together get the same one.
// - No generation is due twice. The token table remembers it throughout its hour, because tokens are kept for at least a
//   day.
// - The expiry follows from the hour, so a late registration extends nothing.

import type { State, Token } from "../../core/state.ts";
import { generationOf, tokenStatus } from "../../core/tokens/token-table.ts";
import { hashOfSecret } from "../../lib/tls/certificate.ts";
import { limits } from "../../protocol/limits.ts";
import { Derivation, type Claim, type Generations } from "./derivation.ts";

/** Everybody who has the database's URL shares this name, so short-lived machines do not fill the table. */
export const cliTokenName = "database-cli";

const hourMs = 3_600_000;

type Table = Pick<State, "tokens">;

export class DerivedTokens {
  readonly derivation: Derivation;

  constructor(clusterToken: string) {
    this.derivation = new Derivation(clusterToken);
  }

  generations({ tokens }: Table, claim: Omit<Claim, "databaseId">, wall: number): Generations {
    const { app, generation } = claim;
    const own = [...tokens.values()].filter((one) => generationOf(one) && one.scope?.app === app);
    const newest = own.findLast((one) => tokenStatus(one, wall) === "valid" && this.#isOurs(one));
    const valid = newest && generationOf(newest);
    const isRevoked = Boolean(generation && tokens.get(this.hash(app, generation))?.ended);
    const leftMs = newest ? (newest.untilWall || Infinity) - wall : 0;
    if (leftMs > limits.derivedTokenMs / 2) return { valid, isRevoked };
    // Numbering starts at the count of ended tokens, so a revocation also invalidates a registration that is still in
    // flight.
    for (let number = own.filter(({ ended }) => ended).length; ; number++) {
      const due = `${Math.floor(wall / hourMs)}.${number}`;
      if (!tokens.has(this.hash(app, due))) return { valid, due, isRevoked };
    }
  }

  /**
   * Whether `hash` is the CLI's next token, which is not registered yet, and the CLI has no valid token. Such a token may
   * read.
   */
  isPending(state: Table, hash: string, wall: number): boolean {
    const { valid, due } = this.generations(state, {}, wall);
    return valid === undefined && due !== undefined && hash === this.hash(undefined, due);
  }

  hash(app: string | undefined, generation: string): string {
    return hashOfSecret(this.derivation.secret(app, generation));
  }

  /** Whether the token derives from the cluster's current token, which may have been replaced since the registration. */
  #isOurs(token: Token): boolean {
    return token.hash === this.hash(token.scope?.app, generationOf(token) ?? "");
  }
}

export function cliTokenEnd(generation: string): number {
  return Number.parseInt(generation, 10) * hourMs + limits.derivedTokenMs;
}
