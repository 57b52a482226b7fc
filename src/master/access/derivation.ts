// The tokens and signatures that a master and a holder of the database's URL both derive from the cluster's own token
// (D22). CLI commands import this file to look up their cluster, so it loads no other code of the master.

import { createHmac } from "node:crypto";
import { secretBytes, tokenPrefix } from "../../protocol/access/token.ts";

/** A GET returns the `Generations` of a claim. A POST first registers the claim's generation, if that is due. */
export const derivedPath = "/v1/tokens/derived";
export const signatureHeader = "skein-signature";

export interface Claim {
  /** Undefined for the CLI. */
  readonly app?: string | undefined;
  /** Distinguishes the database that the caller has read from copies of that database, which have the same secrets. */
  readonly databaseId: string;
  /** In a GET, the generation that the caller is using. */
  readonly generation?: string | undefined;
}

export interface Generations {
  /** The newest generation whose token is valid. */
  readonly valid?: string | undefined;
  /** The generation to register, if no token is valid for long enough. */
  readonly due?: string | undefined;
  /** Refers to the generation in the claim. */
  readonly isRevoked: boolean;
}

/**
 * A transport treats any bearer without the token prefix as the cluster's own token, and never sends it to a router. So a
 * proof needs that prefix too.
 */
const proofPrefix = `${tokenPrefix}claim`;
const termNames = "hash name role invitation shared app queues uses forMs".split(" ");

export class Derivation {
  readonly #clusterToken: string;

  constructor(clusterToken: string) {
    this.#clusterToken = clusterToken;
  }

  secret(app: string | undefined, generation: string): Uint8Array {
    return this.#mac("secret", app, generation).subarray(0, secretBytes);
  }

  /** The bearer of a request to `derivedPath`. It is valid for nothing else. */
  proof(method: string, claim: Claim): string {
    return this.proofOfEncoded(method, Buffer.from(JSON.stringify(claim)).toString("base64url"));
  }

  proofOfEncoded(method: string, claim: string): string {
    return `${proofPrefix}.${claim}.${this.#mac("claim", method, claim).toString("base64url")}`;
  }

  /**
   * Without this signature, a router could forge a response that names a future generation, and would be sent that token.
   */
  signResponse(proof: string, body: string): string {
    return this.#mac("response", proof, body).toString("base64url");
  }

  /**
   * Signs the terms of a new token. Otherwise anyone who has seen the CLI's token could create a token that never
   * expires.
   */
  signTerms(bearerHash: string, terms: Readonly<Record<string, unknown>>): string {
    // The master has filled in the default `false`.
    const values = termNames.map((name) => terms[name] || null);
    return this.#mac("terms", bearerHash, values).toString("base64url");
  }

  #mac(...parts: readonly unknown[]): Buffer {
    const text = JSON.stringify(["skein derived", ...parts]);
    return createHmac("sha256", this.#clusterToken).update(text).digest();
  }
}
