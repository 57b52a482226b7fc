// Describes the authenticated sender of a request, and checks whether a route or a socket admits that sender (D7).

import type { IncomingMessage } from "node:http";
import { hostname } from "node:os";
import { present } from "../../core/invariants.ts";
import type { SessionClaim } from "../../core/tokens/session-table.ts";
import type { TaskTokenClaims } from "../../protocol/access/token.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { ownTokenName } from "../../protocol/model/cluster.ts";
import type { May, Party } from "../../protocol/route.ts";
import type { AppScope } from "../../protocol/access/app-scope.ts";

export interface Bearer {
  /** The token's hash. The cluster's own token has none, and neither has a task token. */
  readonly hash: string | undefined;
  readonly name: string;
  readonly party: Party;
  /** Many workers or gateways have this token, so `name` is not the id of one. */
  readonly shared?: boolean;
  /** The CLI's derived token is not registered yet, so it cannot be revoked. */
  readonly isPending?: true;
  /** Only a browser has this. */
  readonly session?: SessionClaim;
  /** Only a task token has this. */
  readonly taskToken?: TaskTokenClaims;
  /** The task token's task has ended, and its attempt is still finishing. */
  readonly isAborted?: true | undefined;
  /** The number of the app's worker. It is set only for the task token of an app. */
  readonly appWorker?: number;
  /**
   * Set for an app's token and a scoped task token, whose `name` is then the app's `appOwnerName`. It is also set for an
   * admin in a mounted dashboard.
   */
  readonly scope?: AppScope;
}

export const ownBearer: Bearer = { hash: undefined, name: ownTokenName, party: "master" };

export interface Access {
  readonly may: May;
  /** The words that complete "only an operator can …". */
  readonly act: string;
  /** An aborted attempt needs this route to record a step that it has finished (Q12). */
  readonly recordsSteps?: boolean;
}

export function isAmong({ party }: Bearer, may: May): boolean {
  return may.includes(party) || (party === "master" && may.includes("admin"));
}

export function checkAccess(bearer: Bearer, access: Access): SkeinError | undefined {
  const { may, act, recordsSteps } = access;
  if (bearer.isAborted && !recordsSteps) return attemptOver();
  if (isAmong(bearer, may)) return undefined;
  const { name, party } = bearer;
  const [weakest] = may;
  if (party === "invitation") {
    return new SkeinError("forbidden", "This is an invitation, which can only be used to join.", {
      hint: "Run `skein join ADDRESS INVITATION` to get your own token.",
    });
  }
  if (party === "worker" && (weakest === "viewer" || weakest === "submitter")) {
    return new SkeinError("forbidden", `${name} has joined as a worker.`, {
      hint: `To submit jobs from this machine, run \`skein invite NAME\` on ${hostname()}.`,
    });
  }
  if (bearer.appWorker !== undefined) {
    return new SkeinError("forbidden", `Outside a task's \`run\`, an app cannot ${act}.`, {
      hint: "It can enqueue and manage named jobs. For anything else, use ctx.skein or pass a token to connect().",
    });
  }
  if (bearer.scope) {
    const what = party === "app" ? "token" : "task token";
    const message = `This ${what} is limited to app ${bearer.scope.app}, and cannot ${act}.`;
    return new SkeinError("forbidden", message, {
      hint: "It can enqueue and manage that app's jobs. For anything else, use a token with another role.",
    });
  }
  if (party === "pass") {
    const message = `This is a task token, which cannot ${act}.`;
    return new SkeinError("forbidden", message, {
      hint: "Give the client its own token: `skein token create NAME`, then `--env SKEIN_URL --env SKEIN_TOKEN`.",
    });
  }
  const who = party === "master" ? "This" : name;
  const message = `${who} is ${partyLabels[party]}; only ${partyLabels[weakest]} can ${act}.`;
  return new SkeinError("forbidden", message, { hint: howToBecome(weakest) });
}

/** A forged task token gets the same answer, so that an attacker does not learn which attempts run. */
export function attemptOver(): SkeinError {
  const message = "This task token does not belong to an attempt that is running in this cluster.";
  return new SkeinError("unauthorized", message, {
    hint: "A task token expires when its task or replica ends. For a client that runs elsewhere, use `skein token create NAME`.",
    ended: true,
  });
}

/** @throws SkeinError `forbidden` */
export function requireAccess(bearer: Bearer, access: Access): void {
  const refusal = checkAccess(bearer, access);
  if (refusal) throw refusal;
}

export const partyLabels: Readonly<Record<Party, string>> = {
  viewer: "a viewer",
  submitter: "a submitter",
  operator: "an operator",
  admin: "an admin",
  worker: "a worker",
  gateway: "a gateway",
  producer: "a producer",
  app: "an app",
  pass: "a task token",
  scopedPass: "a task token of an app's worker",
  invitation: "an invitation",
  master: "the cluster's own token",
};

function howToBecome(party: Party): string {
  if (party === "master") return "To add a master: `skein invite --role master`.";
  if (party === "pass") return "Inside a task, use `ctx.skein`, or the task token in SKEIN_TOKEN.";
  if (party === "gateway" || party === "producer" || party === "app")
    return `Create a token for it: \`skein token create NAME --role ${party}\`.`;
  if (party === "worker" || party === "invitation") {
    return "Run `skein invite` on one of the cluster's machines, then run the command that it prints on this machine.";
  }
  return `Ask an admin for that role: \`skein invite NAME --role ${party}\`.`;
}

// A property on the request is cheaper than a WeakMap, and every request pays for it.
const admitted = Symbol("bearer");
type Admitted = IncomingMessage & { [admitted]?: Bearer };

export function setBearer(request: Admitted, bearer: Bearer): void {
  request[admitted] = bearer;
}

/** Throws for a request that has not passed the auth check, so that such a bug fails closed. */
export function bearerOf(request: Admitted): Bearer {
  return present(request[admitted], "the request's bearer");
}
