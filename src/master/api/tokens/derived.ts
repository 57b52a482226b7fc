// GET and POST /v1/tokens/derived: registers the tokens that a holder of the database's URL can derive (D22).
//
// These requests carry a signed claim instead of a token, so they are served before the auth check. A request
// with any other bearer reaches that check, and is refused like one for an unknown route.

import type { IncomingMessage, ServerResponse } from "node:http";
import { plainAppName } from "../../../protocol/access/app-scope.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { ownBearer } from "../../access/bearer.ts";
import { derivedPath, signatureHeader } from "../../access/derivation.ts";
import type { Claim, Generations } from "../../access/derivation.ts";
import { cliTokenEnd, cliTokenName, type DerivedTokens } from "../../access/derived-tokens.ts";
import { inTime } from "../../access/journal-end.ts";
import { propose, readState } from "../../deciding/loop/propose.ts";
import { tokenOf } from "../http/auth.ts";
import type { ApiContext } from "../http/handler.ts";
import { isEqual } from "../http/login.ts";
import { sendRawProblem, withEngineAdvice } from "../http/problems.ts";

export class DerivedRoute {
  readonly #context: ApiContext;
  readonly #tokens: DerivedTokens;

  constructor(context: ApiContext) {
    this.#context = context;
    this.#tokens = context.bearers.derived;
  }

  /** Returns undefined unless the request is for this route, and is signed with the cluster's token. */
  claimOf({ method = "", url = "", headers }: IncomingMessage): Claim | undefined {
    if (url !== derivedPath) return undefined;
    const proof = tokenOf(headers.authorization ?? "");
    const [, encoded = ""] = proof.split(".");
    if (!isEqual(proof, this.#tokens.derivation.proofOfEncoded(method, encoded))) return undefined;
    try {
      // The cast is safe, because the claim's author has the cluster's own token.
      return JSON.parse(Buffer.from(encoded, "base64url").toString()) as Claim;
    } catch {
      return undefined; // It is not a claim.
    }
  }

  serve(claim: Claim, response: ServerResponse, instance: () => string): void {
    const { method, headers } = response.req;
    response.setHeader("cache-control", "no-store");
    this.#handle(claim, method === "POST").then(
      (generations) => {
        const body = JSON.stringify(generations);
        const proof = tokenOf(headers.authorization ?? "");
        response.setHeader(signatureHeader, this.#tokens.derivation.signResponse(proof, body));
        response.writeHead(200, { "content-type": "application/json" }).end(body);
      },
      (cause: unknown) => {
        const error =
          cause instanceof SkeinError
            ? cause
            : new SkeinError("stalled", "This master cannot read its database.", { cause });
        sendRawProblem(response, withEngineAdvice(this.#context.master, error), instance());
      },
    );
  }

  async #handle(claim: Claim, registers: boolean): Promise<Generations> {
    const { master, clock, journalEnd } = this.#context;
    const read = () =>
      readState(master, (state) => this.#tokens.generations(state, claim, clock.wall()));
    await this.#checkDatabase(claim);
    await journalEnd.reach();
    const found = await inTime(read(), clock);
    if (!registers || found.due === undefined || found.due !== claim.generation) return found;
    await this.#register(claim.app, found.due);
    return read();
  }

  /** A copy for staging has production's secrets and addresses, until a master of its own has started. */
  async #checkDatabase({ databaseId }: Claim): Promise<void> {
    if (await this.#context.master.ownDatabase?.has(databaseId)) return;
    throw new SkeinError("invalid", "This master uses another copy of that database.");
  }

  async #register(app: string | undefined, generation: string): Promise<unknown> {
    const { master } = this.#context;
    const hash = this.#tokens.hash(app, generation);
    const derived = { generation, untilWall: app === undefined ? cliTokenEnd(generation) : 0 };
    const base = { kind: "makeToken", actor: ownBearer, hash, invitation: false, derived } as const;
    if (app === undefined)
      return propose(master, { ...base, role: "admin", name: cliTokenName }, 1_024);
    master.sessions.reach.noteTokenRequest(hash);
    const register = (name: string) =>
      propose(master, { ...base, role: "app", name, app, queues: ["*"] }, 1_024);
    return register(plainAppName(app)).catch((error: unknown) => {
      if (!(error instanceof SkeinError) || error.code !== "conflict") throw error;
      // The app's own name may be reserved, or belong to a worker.
      return register(`app-${plainAppName(app)}`);
    });
  }
}
