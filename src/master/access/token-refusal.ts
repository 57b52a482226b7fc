// Explains why a token was rejected.

import { generationOf, tokenStatus } from "../../core/tokens/token-table.ts";
import type { Token, TokenEnd } from "../../core/state.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { ownTokenName } from "../../protocol/model/cluster.ts";

/** This error omits `ended`, so a worker keeps retrying (D9). */
export function unknownToken(): SkeinError {
  return new SkeinError("unauthorized", "The request's token does not belong to this cluster.");
}

/** An app that is deployed together with its master may call first, and would give up at `unauthorized`. */
export function unregisteredToken(): SkeinError {
  return new SkeinError("stalled", "The leader has not registered this app's token yet.", {
    hint: "If this persists, set the same SKEIN_APP_TOKENS on every master.",
  });
}

/**
 * Returns undefined if the token is valid. Workers and gateways exit permanently when they read `ended`, so an expired
 * token gets that flag only once the clock is trusted (T4). Until then they keep retrying.
 */
export function tokenRefusal(
  token: Token,
  wall: number,
  believedWall = wall,
): SkeinError | undefined {
  const status = tokenStatus(token, wall);
  if (status === "valid") return undefined;
  const what = token.invitation ? "invitation" : "token";
  const spent = status === "expired" ? `expired ${at(token.untilWall, wall)}` : "has no uses left";
  const message = token.ended ? endText(token.ended, what, wall) : `This ${what} ${spent}.`;
  const again = token.scope ? "Restart the application" : "Run the command again";
  const hint = generationOf(token)
    ? `${again} to derive a new token from the database.`
    : `To get a new one, run \`${renewal(token)}\` on one of the cluster's machines.`;
  const isDaemon = !token.invitation && (token.role === "worker" || token.role === "gateway");
  const mayReturn = isDaemon && tokenStatus(token, believedWall) === "valid";
  return new SkeinError("unauthorized", message, { hint, ...(!mayReturn && { ended: true }) });
}

function endText({ by, why, wall }: TokenEnd, what: string, now: number): string {
  const when = at(wall, now);
  switch (why) {
    case "asked":
      return `${by === ownTokenName ? "An admin" : by} revoked this ${what} ${when}.`;
    case "replaced":
      return `This ${what} was revoked ${when}, when a worker with the same name received a new one.`;
    case "keyed":
      return `This ${what} was revoked ${when}, when the cluster's key was replaced.`;
  }
}

/** The command that makes a token like this one. */
function renewal({ name, role, invitation, from, shared, scope }: Token): string {
  const option = role === "submitter" ? "" : ` --role ${role}`;
  if (scope) {
    const queues = scope.queues.length > 0 ? ` --queues '${scope.queues.join()}'` : "";
    return `skein token create ${name}${option} --app ${scope.app}${queues}`;
  }
  if (shared) return `skein token create NAME${option} --shared`;
  if (!invitation && from === null) return `skein token create ${name}${option}`;
  if (role === "worker") return "skein invite";
  return invitation?.named === false
    ? `skein invite --role ${role}`
    : `skein invite ${name}${option}`;
}

/** Formats a time in UTC, because the reader's time zone is unknown. The date is left out if it is today. */
function at(wall: number, now: number): string {
  const then = new Date(wall).toISOString();
  const day = then.slice(0, 10);
  const time = `at ${then.slice(11, 16)} UTC`;
  return new Date(now).toISOString().startsWith(day) ? time : `${time} on ${day}`;
}
