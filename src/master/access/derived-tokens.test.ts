import { expect, test } from "vitest";
import type { Token } from "../../core/state.ts";
import { derivedPrefix, tokenStatus, vouchesFor } from "../../core/tokens/token-table.ts";
import { limits } from "../../protocol/limits.ts";
import { cliTokenEnd, cliTokenName, DerivedTokens } from "./derived-tokens.ts";

const derived = new DerivedTokens("the cluster's own token");
const noon = Date.parse("2026-11-20T12:00:00Z");

function table(app?: string) {
  const tokens = new Map<string, Token>();
  const read = (wall: number) => derived.generations({ tokens }, { app }, wall);
  /** Returns the hash that a look-up at this time ends with. */
  const lookUp = (wall: number) => {
    const { valid = "", due } = read(wall);
    const hash = derived.hash(app, due ?? valid);
    if (due === undefined) return hash;
    const terms = app
      ? ({ name: app, role: "app", untilWall: 0, scope: { app, queues: ["*"] } } as const)
      : ({ name: cliTokenName, role: "admin", untilWall: cliTokenEnd(due) } as const);
    const origin = { on: derivedPrefix + due, by: "token", from: null, madeWall: wall };
    tokens.set(hash, { hash, invitation: null, ended: null, ...terms, ...origin });
    return hash;
  };
  const revoke = (wall: number) => {
    for (const [hash, token] of tokens)
      tokens.set(hash, { ...token, ended: { by: "ana", why: "asked", wall } });
  };
  return { tokens, read, lookUp, revoke };
}

test("an app keeps its token until that is revoked, and a forgotten one never returns", () => {
  const { tokens, lookUp, revoke } = table("shop");
  const first = lookUp(noon);
  expect(lookUp(noon + 400 * limits.endedTokenMs)).toBe(first);
  revoke(noon);
  const second = lookUp(noon);
  revoke(noon);
  tokens.clear();
  expect(new Set([first, second, lookUp(noon + limits.endedTokenMs)]).size).toBe(3);
});

test("a command per minute creates four tokens a day", () => {
  const { tokens, lookUp } = table();
  for (let minute = 0; minute < 24 * 60; minute++) lookUp(noon + minute * 60_000);
  expect(tokens.size).toBe(4);
});

test("a token is shared for half of derivedTokenMs and valid for all of it, from the start of its hour", () => {
  const { tokens, lookUp } = table();
  const first = lookUp(noon + 59 * 60_000);
  const half = noon + limits.derivedTokenMs / 2;
  expect([lookUp(half - 1) === first, lookUp(half) === first]).toEqual([true, false]);
  const token = tokens.get(first);
  const statusAfter = (ms: number) => token && tokenStatus(token, noon + ms);
  expect(statusAfter(limits.derivedTokenMs - 1)).toBe("valid");
  expect(statusAfter(limits.derivedTokenMs)).toBe("expired");
});

test("a revocation voids a renewal that has not arrived yet", () => {
  const { read, lookUp, revoke } = table();
  lookUp(noon);
  const evening = noon + limits.derivedTokenMs / 2;
  const { due } = read(evening);
  revoke(evening);
  expect(due).toBeDefined();
  expect(read(evening).due).not.toBe(due);
});

test("a token that was never registered is pending only within its hour", () => {
  const state = table();
  const hash = derived.hash(undefined, state.read(noon).due ?? "");
  expect(derived.isPending(state, hash, noon)).toBe(true);
  expect(derived.isPending(state, hash, noon + 3_600_000)).toBe(false);
  state.lookUp(noon);
  state.revoke(noon);
  expect(derived.isPending(state, hash, noon)).toBe(false);
});

test("the CLI's schedules outlive the expiry of its token, but not a revocation", () => {
  const { tokens, lookUp, revoke } = table();
  const hash = lookUp(noon);
  const later = noon + 2 * limits.derivedTokenMs;
  expect(vouchesFor(tokens.get(hash), cliTokenName, later)).toBe(true);
  revoke(later);
  expect(vouchesFor(tokens.get(hash), cliTokenName, later)).toBe(false);
});
