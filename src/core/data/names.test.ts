import { expect, it } from "vitest";
import { limits } from "../../protocol/limits.ts";
import { dataCluster, filesJson } from "./data-cluster.fixture.ts";
import { present } from "../invariants.ts";
import { decide, openTurn } from "../machine.ts";
import { decodeState, encodeState } from "../snapshot.ts";
import { expire } from "../timeouts.ts";
import { findName } from "./names.ts";

const removal = {
  kind: "removeName",
  name: "model",
  by: "ana",
  anyOwner: false,
  key: null,
} as const;
const keyOf = (n: number) => ({ kind: "client", client: "c", n, fingerprint: "same" }) as const;

it("a replaced file stays for its readers, and a removed name leaves nothing behind", () => {
  const cluster = dataCluster();
  cluster.keep("model", [1, 2, 2]);
  cluster.keep("model", [2]);
  cluster.wait(limits.payloadGraceMs - 1);
  expect(cluster.useOf(1)?.uses).toBe(0);
  cluster.wait(1);
  expect([cluster.useOf(1), cluster.useOf(2)?.uses]).toEqual([undefined, 1]);
  cluster.ask(removal);
  cluster.wait(limits.payloadGraceMs);
  expect(cluster.state).toMatchObject({ bytes: 0, copiesWanted: 0 });
  expect(cluster.ask(removal)).toMatchObject({ code: "not_found" });
});

it("a request that is repeated late does not undo a later one", () => {
  const cluster = dataCluster();
  const first = () => [
    cluster.keep("model", [1], { key: keyOf(1) }),
    cluster.ask({ ...removal, key: keyOf(2) }),
  ];
  first();
  cluster.keep("model", [2], { key: keyOf(3) });
  expect(first()).toEqual([{ ok: true }, { ok: true }]);
  expect(cluster.state.names.get("model")?.value).toBe(filesJson([2]));
  expect(cluster.keep("other", [], { key: keyOf(1) })).toMatchObject({ code: "key_reused" });
  expect(cluster.trySubmit({ key: keyOf(1) })).toMatchObject({ code: "key_reused" });
});

it("only its owner or an operator replaces or removes a name", () => {
  const cluster = dataCluster();
  cluster.keep("model");
  expect(cluster.keep("model", [], { by: "bob" })).toMatchObject({ code: "forbidden" });
  expect(cluster.ask({ ...removal, by: "bob" })).toMatchObject({ code: "forbidden" });
  expect(cluster.ask({ ...removal, by: "bob", anyOwner: true }).ok).toBe(true);
});

it("a name expires on time, also after a restart, unless it was kept again", () => {
  const cluster = dataCluster();
  for (const name of ["short", "renewed"]) cluster.keep(name, [], { forMs: 5_000 });
  cluster.state = decodeState(encodeState(cluster.state));
  cluster.keep("renewed");
  const after = (ms: number) => findName(cluster.state, "short", cluster.state.wall + ms)?.name;
  expect([after(4_999), after(5_000)]).toEqual(["short", undefined]);
  cluster.wait(5_000);
  expect([...cluster.state.names.keys()]).toEqual(["renewed"]);
});

it("a clock that is ahead removes no name and no result until it is believed", () => {
  const cluster = dataCluster();
  const { state, time } = cluster;
  cluster.keep("model", [1], { forMs: 5_000 });
  state.kept.set(7, { endedWall: state.wall, uses: [] });
  const [today, ahead] = [state.wall, state.wall + 2 * limits.archiveMs];
  const doubted = openTurn(state, state.term, time, ahead, cluster.blobs, today);
  const kept = present(state.names.get("model"), "name");
  const theirs = { ...removal, ...kept, kind: "keep", by: "eve", forMs: 0 } as const;
  expect(decide(doubted, theirs)).toMatchObject({ code: "forbidden" });
  expire(doubted);
  expect([state.names.size, state.kept.size]).toEqual([1, 1]);
  expire(openTurn(state, state.term, time, ahead));
  expect([state.names.size, state.kept.size]).toEqual([0, 0]);
});

it("a job that ended while the clock was ahead does not keep the results of later jobs", () => {
  const { state, time } = dataCluster();
  const later = state.wall + 2 * limits.archiveMs;
  state.kept.set(7, { endedWall: later + 1, uses: [] });
  state.kept.set(8, { endedWall: state.wall, uses: [] });
  expire(openTurn(state, state.term, time, later));
  expect([...state.kept.keys()]).toEqual([7]);
});

it("a name that is replaced often does not pile up timers", () => {
  const cluster = dataCluster(0);
  for (let n = 0; n < 3_000; n++) cluster.keep("model", [], { forMs: 1_000 + n });
  expect(cluster.state.nameTimers.heap.length).toBeLessThan(1_010);
  cluster.wait(4_000);
  expect(cluster.state.names.size).toBe(0);
});

it.each([
  "",
  "cafe",
  "2024",
  "..",
  "../x",
  "a/0",
  "a\\b",
  "a\nb",
  "\u202Etxt",
  "\uD800",
  "x".repeat(256),
])("the name %j is refused", (name) =>
  expect(dataCluster().keep(name)).toMatchObject({ code: "bad_request" }),
);

it.each(["abc", "café", "my talk (2).mp4", ".env", "__proto__", "🧶"])(
  "the name %j is allowed",
  (name) => expect(dataCluster().keep(name).ok).toBe(true),
);

it("at the limits of names and memory, a new name is refused and an old one can be replaced", () => {
  const cluster = dataCluster();
  const { state } = cluster;
  cluster.keep("model");
  expect(cluster.keep("big", [], { value: "1".repeat(300_000) })).toMatchObject({
    code: "too_large",
  });
  const kept = present(state.names.get("model"), "name");
  for (let n = 2; n < limits.namesMax; n++) state.names.set(`n${n}`, kept);
  const { bytes } = state;
  state.bytes = limits.stateBytesMax * limits.followUpShare;
  expect(cluster.keep("last")).toMatchObject({ code: "overloaded" });
  state.bytes = bytes;
  expect(cluster.keep("last").ok).toBe(true);
  state.bytes = limits.stateBytesMax * limits.followUpShare;
  expect(cluster.keep("new")).toMatchObject({ code: "conflict" });
  expect(cluster.keep("model").ok).toBe(true);
});

it("a request for a new name replaces nothing, and succeeds again if it is resent", () => {
  const cluster = dataCluster();
  const key = { namespace: "default", key: "k", fingerprint: "f" };
  for (let n = 0; n < 2; n++)
    expect(cluster.keep("dump", [1], { isNew: true, key })).toMatchObject({ ok: true });
  const before = cluster.state.names.get("dump");
  expect(cluster.keep("dump", [2], { isNew: true })).toMatchObject({ code: "conflict" });
  expect(cluster.state.names.get("dump")).toBe(before);
});
