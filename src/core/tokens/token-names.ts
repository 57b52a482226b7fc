// Decides who may have a name (D4). A name owns jobs and idempotency keys and appears in the audit, so whoever
// gets a token of that name is that person, program or worker.

import { plainAppName, type AppScope } from "../../protocol/access/app-scope.ts";
import { namePattern } from "../../protocol/ids.ts";
import { ownTokenName, type TokenRole } from "../../protocol/model/cluster.ts";
import { refuse, type Refusal } from "../refusal.ts";
import type { Turn } from "../turn.ts";
import { tokensNamed, tokenStatus } from "./token-table.ts";

const invitationPrefix = "invitation-";

/** An invitation without a recipient still needs a name, by which it can be revoked. */
export function invitationName(hash: string): string {
  return invitationPrefix + hash.slice(0, 8);
}

/** The name of a token from a master's variables. Its successor in a rotation gets another one. */
export function configuredName(token: {
  readonly hash: string;
  readonly role: TokenRole;
  readonly scope?: AppScope | undefined;
}): string {
  const { hash, role, scope } = token;
  return `${scope ? plainAppName(scope.app) : `${role}s`}-${hash.slice(0, 8)}`;
}

export interface NameClaim {
  readonly name: string;
  readonly role: TokenRole;
  /** The machine that joins chose the name. Otherwise the maker of the token or invitation did. */
  readonly selfChosen: boolean;
  readonly shared?: boolean | undefined;
}

export function checkName(turn: Turn, claim: NameClaim): Refusal | undefined {
  const { name, role, selfChosen } = claim;
  const hint = `Choose another name${selfChosen ? " with --id NAME" : ""}.`;
  if (!namePattern.test(name)) {
    const message = "A name must consist of 1 to 128 letters, digits or the characters _.:@#-.";
    return refuse("bad_request", message, { hint });
  }
  if (name === ownTokenName || name.startsWith(invitationPrefix)) {
    const owner = name === ownTokenName ? "the cluster's own token" : "invitations";
    return refuse("conflict", `The name ${name} is reserved for ${owner}.`, { hint });
  }
  // Masters have names of their own: one machine often runs a master and a worker under its host name.
  if (role === "master") return undefined;
  const holders = tokensNamed(turn.state, name).filter((token) => token.role !== "master");
  // Tokens are revoked by name, so the old and the new token of a rotation need a name each.
  if (holders.some((token) => !token.ended && (token.shared || claim.shared))) {
    const message = `The name ${name} already has a token, and a shared token needs its own name.`;
    return refuse("conflict", message, { hint });
  }
  // A person's jobs outlive the tokens, so the name stays taken after they have ended.
  const isPerson = holders.some((token) => token.role !== "worker");
  if (isPerson && (role === "worker" || selfChosen)) {
    return refuse("conflict", `The name ${name} belongs to a user or a client.`, {
      hint: role === "worker" ? hint : `Ask for a personal invitation: \`skein invite ${name}\`.`,
    });
  }
  const isWorker = holders.some(
    (token) => token.role === "worker" && tokenStatus(token, turn.wall) === "valid",
  );
  if (isWorker && role !== "worker") {
    return refuse("conflict", `The name ${name} belongs to a worker.`, { hint });
  }
  return undefined;
}
