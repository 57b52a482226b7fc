import { describe, expect, test } from "vitest";
import { limits } from "../../protocol/limits.ts";
import { Cluster } from "../cluster.fixture.ts";
import { digest, renewDigestMemory } from "../digest.ts";
import { present } from "../invariants.ts";
import { decide, openTurn, type Request } from "../machine.ts";
import { decodeState, encodeState } from "../snapshot.ts";
import type { State } from "../state.ts";
import { tokenStatus } from "./token-table.ts";
import type { MakeTokenRequest } from "./tokens.ts";

const actor = { name: "token" };
const invite = (hash: string, more: Partial<MakeTokenRequest> = {}) =>
  ({ kind: "makeToken", actor, hash, role: "worker", invitation: true, ...more }) as const;
const make = (hash: string, name: string, more: Partial<MakeTokenRequest> = {}) =>
  invite(hash, { name, role: "submitter", invitation: false, ...more });
const join = (invitation: string, hash: string, name: string, connected = false) =>
  ({ kind: "join", invitation, hash, name, on: "host", connected }) as const;
const end = (name: string, hash?: string) => ({ kind: "endTokens", actor, name, hash }) as const;
const key = (pin: string, replace = false) => ({ kind: "setKey", pin, replace }) as const;
const move = (prefix: string) => ({ kind: "moveJournal", cluster: "e1", prefix }) as const;

function after(...requests: Request[]): Cluster {
  const cluster = new Cluster();
  for (const request of requests) expect(cluster.ask(request)).toMatchObject({ ok: true });
  return cluster;
}

/** The refusal's code or "ok", followed by the kinds of the entries. */
function result(cluster: Cluster, request: Request): string {
  const answer = cluster.ask(request);
  return [answer.ok ? "ok" : answer.code, ...cluster.entries.map(({ kind }) => kind)].join(" ");
}

function valid({ state }: Cluster): string[] {
  const tokens = [...state.tokens.values()];
  return tokens.filter((one) => tokenStatus(one, state.wall) === "valid").map(({ hash }) => hash);
}

const digestOf = (state: State) => digest(state, renewDigestMemory(state));

describe("an invitation", () => {
  test("expires by the wall clock, although cluster time has paused", () => {
    const { state } = after(invite("i"));
    const { time, wall } = state;
    const at = (ms: number, name: string) =>
      decide(openTurn(state, 1, time, wall + ms), join("i", name, name));
    expect(at(limits.invitationMs - 1, "a")).toMatchObject({ token: { untilWall: 0 } });
    expect(at(limits.invitationMs, "b")).toMatchObject({ code: "unauthorized" });
    expect(at(limits.invitationMs, "a")).toMatchObject({ token: { name: "a" } });
  });

  test("for a person gives that name, once, and a refused join takes no use", () => {
    const cluster = after(invite("i", { name: "ana", role: "viewer" }), make("t", "ci"));
    expect(result(cluster, join("i", "t", "x"))).toBe("conflict");
    const token = { name: "ana", role: "viewer", by: "token", on: "host" };
    expect(cluster.ask(join("i", "a", "ci"))).toMatchObject({ token });
    expect(result(cluster, join("i", "b", "x"))).toBe("unauthorized");
  });

  test("can be ended by its generated name, and those who have joined stay", () => {
    const cluster = after(invite("i"), join("i", "a", "atlas"), end("invitation-i"));
    expect([result(cluster, join("i", "b", "b")), valid(cluster)]).toEqual(["unauthorized", ["a"]]);
  });

  test("for a master repeats its answer only until it expires or is ended", () => {
    const again = join("i", "m", "b", true);
    const [late, ended] = [joinedMaster(), joinedMaster()];
    expect(result(late, again)).toBe("ok");
    late.time += limits.invitationMs;
    ended.ask(end("invitation-i"));
    expect([result(late, again), result(ended, again)]).toEqual(["unauthorized", "unauthorized"]);
  });

  test("is the only kind of token that can join", () => {
    const cluster = after(make("t", "root", { role: "admin" }));
    for (const hash of ["t", "?"])
      expect(result(cluster, join(hash, "a", "a"))).toBe("unauthorized");
  });
});

function joinedMaster(): Cluster {
  return after(invite("i", { role: "master" }), join("i", "m", "b"));
}

describe("a name", () => {
  test("of a person cannot be taken by joining, even after her tokens have ended", () => {
    const cluster = after(make("a", "ana"), invite("w"), invite("p", { role: "submitter" }));
    const tries = [join("w", "x", "ana"), join("p", "x", "ana"), invite("x", { name: "ana" })];
    for (const request of tries) expect(result(cluster, request)).toBe("conflict");
    cluster.ask(end("ana"));
    for (const request of tries) expect(result(cluster, request)).toBe("conflict");
    expect(result(cluster, make("x", "ana"))).toBe("ok tokenMade");
  });

  test("of a worker is free for a master, but for a person only after it has left", () => {
    const cluster = joinedMaster();
    expect(result(cluster, make("w", "b", { role: "worker" }))).toBe("ok tokenMade");
    expect(result(cluster, make("x", "b"))).toBe("conflict");
    cluster.ask(end("b"));
    expect(result(cluster, make("x", "b"))).toBe("ok tokenMade");
  });

  test.each([
    ["token", "conflict"],
    ["invitation-i", "conflict"],
    ["two words", "bad_request"],
    ["", "bad_request"],
  ])("such as '%s' is refused", (name, code) => {
    const cluster = after(invite("i"));
    for (const request of [make("x", name), join("i", "x", name)]) {
      expect(result(cluster, request)).toBe(code);
    }
  });

  test("may have several tokens, which end one by one or together with its invitations", () => {
    const invitation = invite("i", { name: "ana", role: "submitter" });
    const cluster = after(make("a", "ana"), make("b", "ana"), invitation, make("c", "ci"));
    expect(result(cluster, end("ana", "c"))).toBe("not_found");
    cluster.ask(end("ana", "a"));
    expect(valid(cluster)).toEqual(["b", "i", "c"]);
    cluster.ask(end("ana"));
    expect(cluster.effects).toContainEqual({ kind: "tokensEnded", hashes: ["b", "i"] });
    expect([result(cluster, end("ana")), result(cluster, end("token"))]).toEqual([
      "ok",
      "conflict",
    ]);
  });
});

test("a hash keeps its name and role, and never comes back after it has ended", () => {
  const cluster = after(make("a", "ci"), invite("i"));
  expect(result(cluster, make("a", "ci"))).toBe("ok");
  const others = [make("a", "ci", { role: "admin" }), make("a", "cd"), join("i", "a", "w")];
  for (const request of others) expect(result(cluster, request)).toBe("conflict");
  cluster.ask(end("ci"));
  for (const request of [...others, make("a", "ci")])
    expect(result(cluster, request)).toBe("conflict");
});

test("a full table keeps places for people, and forgets only what no retry can bring back", () => {
  const cluster = after(invite("i", { forMs: 100 * limits.endedTokenMs }), join("i", "w", "w"));
  cluster.ask(make("a", "ana"));
  const { tokens } = cluster.state;
  const model = present(tokens.get("a"), "a token");
  const fill = (size: number) => {
    while (tokens.size < size) tokens.set(`${tokens.size}`, { ...model, name: "filler" });
  };
  fill(limits.tokensMax - limits.tokensReserved);
  expect(result(cluster, join("i", "x", "w"))).toBe("conflict");
  expect(result(cluster, make("b", "bo"))).toBe("ok tokenMade");
  fill(limits.tokensMax);
  for (const name of ["w", "ana"]) cluster.ask(end(name));
  expect(result(cluster, make("c", "ci"))).toBe("conflict");
  cluster.time += limits.endedTokenMs;
  const memory = renewDigestMemory(cluster.state);
  digest(cluster.state, memory);
  expect(result(cluster, make("c", "ci"))).toBe("ok tokenMade");
  expect([tokens.size, tokens.has("w"), tokens.has("a")]).toEqual([limits.tokensMax, true, false]);
  expect(digest(cluster.state, memory)).toBe(digestOf(cluster.state));
});

test("a full table forgets last the invitation of a worker that still has its token", () => {
  const cluster = after(invite("used"), join("used", "w", "w"), invite("unused"));
  cluster.ask(make("a", "ana"));
  const { tokens } = cluster.state;
  const filler = { ...present(tokens.get("a"), "a token"), name: "filler" };
  while (tokens.size < limits.tokensMax) tokens.set(`${tokens.size}`, filler);
  cluster.time += limits.invitationMs + limits.endedTokenMs;
  cluster.ask(make("b", "bo"));
  expect([tokens.has("used"), tokens.has("unused")]).toEqual([true, false]);
  expect([result(cluster, make("c", "ci")), tokens.has("used")]).toEqual(["ok tokenMade", false]);
});

test("a full table never forgets an app's revoked token that a master may have in its variables", () => {
  const cluster = after();
  cluster.ask(make("s", "shop-s", { role: "app", app: "shop" }));
  const { tokens } = cluster.state;
  const model = present(tokens.get("s"), "a token");
  while (tokens.size < limits.tokensMax) tokens.set(`${tokens.size}`, { ...model, name: "filler" });
  cluster.ask(end("shop-s"));
  cluster.time += limits.endedTokenMs;
  expect(result(cluster, make("c", "ci"))).toBe("conflict");
});

describe("a shared token", () => {
  const share = (hash: string, name: string) => make(hash, name, { role: "worker", shared: true });
  function withShared(request: Request = share("s", "fleet")): Cluster {
    const cluster = after(invite("i"));
    expect(result(cluster, request)).toBe("ok tokenMade");
    return cluster;
  }

  test("is kept in a snapshot, and is only for workers and gateways", () => {
    const [shared, plain] = [withShared(), withShared(make("s", "fleet", { role: "worker" }))];
    expect(digestOf(shared.state)).not.toBe(digestOf(plain.state));
    expect(digestOf(decodeState(encodeState(shared.state)))).toBe(digestOf(shared.state));
    for (const request of [make("a", "ana", { shared: true }), invite("j", { shared: true })])
      expect(result(shared, request)).toBe("bad_request");
  });

  test("is ended neither by its successor nor by a worker that joins under its name", () => {
    const cluster = withShared();
    const requests = [
      share("s", "fleet"),
      share("t", "fleet"),
      join("i", "w", "fleet"),
      share("t", "next"),
    ];
    expect(requests.map((one) => result(cluster, one))).toEqual([
      "ok",
      "conflict",
      "conflict",
      "ok tokenMade",
    ]);
    expect(valid(cluster)).toEqual(["i", "s", "t"]);
  });

  test("never returns once it has ended, even when the table is full", () => {
    const cluster = withShared();
    const { tokens } = cluster.state;
    const filler = { ...present(tokens.get("s"), "a token"), name: "filler" };
    cluster.ask(end("fleet"));
    while (tokens.size < limits.tokensMax) tokens.set(`${tokens.size}`, filler);
    cluster.time += limits.endedTokenMs;
    cluster.ask(make("c", "ci"));
    expect([tokens.has("s"), result(cluster, share("s", "fleet"))]).toEqual([true, "conflict"]);
  });
});

test("a first key keeps the tokens, and a new key ends them once", () => {
  const cluster = after(make("a", "ana"), key("k1"));
  expect([result(cluster, key("k2")), valid(cluster)]).toEqual(["conflict", ["a"]]);
  cluster.ask(key("k2", true));
  expect(cluster.effects).toContainEqual({ kind: "tokensEnded", hashes: ["a"] });
  cluster.ask(make("b", "ana"));
  expect([result(cluster, key("k2", true)), valid(cluster)]).toEqual(["ok", ["b"]]);
});

test("a gateway gets a token, but never an invitation", () => {
  const cluster = after();
  const gateway = make("g", "gw", { role: "gateway" });
  expect(result(cluster, gateway)).toBe("ok tokenMade");
  expect(result(cluster, invite("i", { role: "gateway" }))).toBe("bad_request");
});

test("a journal that has come back from etcd can move there again", () => {
  const cluster = after();
  const results = ["/a", "/a", "/b"].map((prefix) => result(cluster, move(prefix)));
  expect(results).toEqual(["ok moved", "ok moved", "ok moved"]);
});

describe.each([invite("i"), key("k"), move("/a")])("$kind", (request) => {
  test("is in the digest and in a snapshot", () => {
    const { state } = after(request);
    const { tokens, pin, moved } = state;
    expect(decodeState(encodeState(state))).toMatchObject({ tokens, pin, moved });
    const without = { ...state, tokens: new Map(), pin: null, moved: null };
    expect(digestOf(without)).not.toBe(digestOf(state));
  });
});
