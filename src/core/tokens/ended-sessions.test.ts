import { expect, test } from "vitest";
import { limits } from "../../protocol/limits.ts";
import { Cluster } from "../cluster.fixture.ts";
import { digestOf } from "../digest.ts";
import { decodeState, encodeState } from "../snapshot.ts";
import { isSessionEnded, type SessionClaim } from "./session-table.ts";

const start = 1_700_000_000_000;
const session = (id: string, untilMs = 60_000) => ({ id, untilWall: start + untilMs });
const end = (cluster: Cluster, claim: SessionClaim) =>
  cluster.ask({ kind: "endSession", ...claim });
const ended = ({ state }: Pick<Cluster, "state">, ...claims: SessionClaim[]) =>
  claims.map((claim) => isSessionEnded(state.endedSessions, claim));

test("a logout ends only its own session, and its resend writes nothing", () => {
  const cluster = new Cluster();
  expect(end(cluster, session("a"))).toEqual({ ok: true });
  expect(end(cluster, session("a"))).toEqual({ ok: true });
  expect(cluster.entries).toEqual([]);
  expect(ended(cluster, session("a"), session("b"))).toEqual([true, false]);
});

test("an expired session is forgotten and stays ended, in the digest and in a snapshot too", () => {
  const cluster = new Cluster();
  const [old, recent, other] = [session("a"), session("b", 200_000), session("c", 70_000)];
  end(cluster, old);
  cluster.wait(100_000);
  end(cluster, recent);
  const state = decodeState(encodeState(cluster.state));
  expect([...state.endedSessions.byId.keys()]).toEqual(["b"]);
  expect(ended({ state }, old, recent, other)).toEqual([true, true, false]);
  const digests = [digestOf(cluster.state), digestOf(state)];
  state.endedSessions.byId.clear();
  digests.push(digestOf(state));
  state.endedSessions.throughWall = 0;
  digests.push(digestOf(state));
  expect(digests.map((digest) => digests.indexOf(digest))).toEqual([0, 0, 2, 3]);
});

test("a full table ends the oldest sessions, and revives none", () => {
  const cluster = new Cluster();
  const { byId } = cluster.state.endedSessions;
  for (let n = 0; n < limits.endedSessionsMax; n++) byId.set(`s${n}`, start + 60_000 + n);
  const last = session("last", 90_000);
  expect(end(cluster, last)).toEqual({ ok: true });
  expect(byId.size).toBe(limits.endedSessionsMax);
  const others = [session("older", 50_000), session("newer", 60_001)];
  expect(ended(cluster, session("s0"), last, ...others)).toEqual([true, true, true, false]);
});

test("at level 11, a logout is refused, because a master of 0.11.0 would still admit the session", () => {
  const cluster = new Cluster();
  cluster.state.featureLevel = 11;
  expect(end(cluster, session("a"))).toMatchObject({ code: "not_yet" });
  expect(encodeState(cluster.state)).not.toHaveProperty("endedSessions");
});
