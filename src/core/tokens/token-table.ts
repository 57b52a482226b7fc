// The table of tokens: whether a token is still valid, and how entries change the table.
//
// - A token is known by the hash of its secret, never by its name (D3).
// - A token that has ended stays in the table, so that its holder learns why and its hash cannot come back.
// - End dates are wall-clock times, because cluster time pauses while no master leads. No entry records that
//   a date has passed, so a leader whose clock jumps ahead does no lasting harm.

import type { Effect } from "../effect.ts";
import type { TokenEnded, TokenMade } from "../entry.ts";
import { present } from "../invariants.ts";
import { refuse, type Refusal } from "../refusal.ts";
import type { State, Token, TokenEnd } from "../state.ts";
import { appOfOwner, appOwnerName } from "../../protocol/model/cluster.ts";
import { isIdOfApp } from "../apps/scope.ts";

export type TokenStatus = "valid" | "ended" | "expired" | "usedUp";

export function tokenStatus(token: Token, wall: number): TokenStatus {
  if (token.ended !== null) return "ended";
  if (token.untilWall !== 0 && wall >= token.untilWall) return "expired";
  const { invitation } = token;
  const usedUp = invitation && invitation.uses !== 0 && invitation.used >= invitation.uses;
  return usedUp ? "usedUp" : "valid";
}

/** A derived token has this and its generation in place of a host (D22). */
export const derivedPrefix = "database#";

/** Returns undefined unless the token was derived from the database's URL. */
export function generationOf({ on, from }: Token): string | undefined {
  return from === null && on.startsWith(derivedPrefix) ? on.slice(derivedPrefix.length) : undefined;
}

/** When the holder loses access. Whoever has derived a token can also derive the next one. */
export function accessEnd(token: Token): number {
  return token.untilWall === 0 || generationOf(token) ? Infinity : token.untilWall;
}

/** Whether this token lets task tokens and schedules act in the name of `by`. */
export function vouchesFor(token: Token | undefined, by: string, wall: number): boolean {
  if (!token || actingName(token) !== by || token.invitation !== null) return false;
  return submitting.has(token.role) && token.ended === null && wall < accessEnd(token);
}

const submitting: ReadonlySet<Token["role"]> = new Set(["submitter", "operator", "admin", "app"]);

/** The owner of what a token creates. All tokens of an app act as that app, and never as a person of their name. */
export function actingName({ name, scope }: Token): string {
  return scope ? appOwnerName(scope.app) : name;
}

/** The command that creates a token which vouches for `by`. */
export function vouchingCommand(by: string): string {
  const app = appOfOwner(by);
  return `skein token create ${app === undefined ? by : `NAME --role app --app ${app}`}`;
}

export function tokensNamed(state: State, name: string): Token[] {
  return [...state.tokens.values()].filter((token) => token.name === name);
}

/** The ids that have a token of their own. A shared token is good for every other id (D17). */
export function idsWithToken({ tokens }: State, role: Token["role"]): Set<string> {
  const ids = new Set<string>();
  for (const token of tokens.values()) {
    if (token.role === role && !token.invitation && !token.shared && !token.ended)
      ids.add(token.name);
  }
  return ids;
}

/** Returns the ids under which a worker or a gateway may use this token. */
export function idsFor(state: State, hash: string | undefined): (id: string) => boolean {
  const token = state.tokens.get(hash ?? "");
  const scope = token?.scope;
  if (scope) return (id) => isIdOfApp(state, scope, id);
  if (!token?.shared) return (id) => id === token?.name;
  const taken = idsWithToken(state, token.role);
  return (id) => !taken.has(id);
}

/** Refuses a token that is unknown or no longer valid. */
export function checkToken(token: Token | undefined, wall: number): Refusal | undefined {
  if (!token) return refuse("unauthorized", "This cluster does not recognize this token.");
  const status = tokenStatus(token, wall);
  if (status === "valid") return undefined;
  const what = token.invitation ? "invitation" : "token";
  const why = { ended: "was revoked", expired: "has expired", usedUp: "has no uses left" }[status];
  return refuse("unauthorized", `This ${what} ${why}.`, {
    hint: "Run `skein invite` on one of the cluster's machines.",
  });
}

export function applyTokenMade(state: State, entry: TokenMade, effects: Effect[]): void {
  const { hash, name, role, untilWall, on, by, from } = entry;
  if (entry.forgets !== null) {
    state.tokens.delete(entry.forgets);
    state.touched.tokens.add(entry.forgets);
  }
  if (from !== null) {
    const used = present(state.tokens.get(from), "the invitation");
    const terms = present(used.invitation ?? undefined, "the invitation's terms");
    put(state, { ...used, invitation: { ...terms, used: terms.used + 1 } });
  }
  const invitation = entry.invitation && { ...entry.invitation, used: 0 };
  const made = {
    madeWall: state.wall,
    untilWall,
    ended: null,
    ...(entry.shared && { shared: entry.shared }),
    ...(entry.scope && { scope: entry.scope }),
  };
  const token = { hash, name, role, invitation, on, by, from, ...made };
  put(state, token);
  effects.push({ kind: "note", note: { about: "token.made", token } });
}

export function applyTokenEnded(state: State, entry: TokenEnded, effects: Effect[]): void {
  const { hashes, by, why } = entry;
  for (const token of markEnded(state, hashes, { by, why }, effects)) {
    effects.push({ kind: "note", note: { about: "token.ended", token, by } });
  }
}

export function markEnded(
  state: State,
  hashes: readonly string[],
  how: Omit<TokenEnd, "wall">,
  effects: Effect[],
): Token[] {
  const ended = { ...how, wall: state.wall };
  const tokens = hashes.map((hash) => ({ ...present(state.tokens.get(hash), "a token"), ended }));
  for (const token of tokens) put(state, token);
  if (hashes.length > 0) effects.push({ kind: "tokensEnded", hashes });
  return tokens;
}

/** Records are replaced, never changed, so answers and effects may keep them. */
function put(state: State, token: Token): void {
  state.tokens.set(token.hash, token);
  state.touched.tokens.add(token.hash);
}
