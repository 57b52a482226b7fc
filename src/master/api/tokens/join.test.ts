// Joining, making and ending tokens, also when a request comes late, twice or in a race.

import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { certificateFor, newKey, pinOf } from "../../../lib/tls/certificate.ts";
import { limits } from "../../../protocol/limits.ts";
import { ApiWorld, token } from "../api-world.fixture.ts";
import { endName, holder, invitation, said, sessionOf } from "./holders.fixture.ts";
import { stateOf, unknownToken, submitAs, type Holder } from "./holders.fixture.ts";

const key = newKey();
const tls = { key, certificate: certificateFor(key), pin: pinOf(key) };
let world: ApiWorld;
beforeEach(async () => {
  world = await ApiWorld.open();
  Object.assign(world.master, { tls });
});
afterEach(() => world[Symbol.asyncDispose]());

const join = (invited: Holder, { hash }: Holder = unknownToken(), name = "borealis") =>
  world.post("/v1/join", { hash, name, on: "host-b" }, invited);
const whoami = (who?: Holder) => world.get("/v1/whoami", who);

describe("a join", () => {
  test("gives the invitation's name and role, and no secret", async () => {
    const [invited, ana] = [await invitation(world, "submitter", "ana"), unknownToken()];
    expect((await whoami(invited)).json).toMatchObject({ role: "submitter", invitation: true });
    const masters = [`http://127.0.0.1:${world.port}`];
    const answer = { role: "submitter", name: "ana", masters, journalId: world.journal.journalId };
    expect((await join(invited, ana)).json).toEqual(answer);
    expect((await whoami(ana)).json).toMatchObject({
      ...answer,
      on: "host-b",
      pin: tls.pin,
      own: false,
    });
  });

  test("that is late learns when the invitation ended", async () => {
    const invited = await invitation(world, "worker");
    world.clock.skipWall(limits.invitationMs);
    const late = await join(invited);
    expect(said(late)).toMatch(/^401 This invitation expired at \d\d:\d\d/);
    expect(late.json["hint"]).toContain("`skein invite` on one of the cluster's machines.");
  });

  test("whose answer was lost gets it again, even after the last use and the hour", async () => {
    const [invited, ana] = [await invitation(world, "submitter", "ana"), unknownToken()];
    const [first, twin] = await Promise.all([join(invited, ana), join(invited, ana)]);
    const before = stateOf(world);
    world.clock.skipWall(limits.invitationMs);
    expect([first.status, twin.json, (await join(invited, ana)).json]).toEqual([
      200,
      first.json,
      first.json,
    ]);
    expect(stateOf(world)).toEqual(before);
  });

  test("gets the last use only once when several want it", async () => {
    const invited = await invitation(world, "worker", undefined, { uses: 1 });
    const answers = await Promise.all(
      ["a", "b", "c"].map((name) => join(invited, unknownToken(), name)),
    );
    const refused = answers.filter(({ status }) => status !== 200).map(({ json }) => json);
    const usedUp = { status: 401, detail: "This invitation has no uses left.", ended: true };
    expect(refused).toMatchObject([usedUp, usedUp]);
  });

  test("replaces a worker's token, unless that worker is connected", async () => {
    const [invited, old] = [await invitation(world, "worker"), unknownToken()];
    await join(invited, old);
    const { socket } = await sessionOf(world, old, "borealis");
    expect(said(await join(invited))).toBe("409 A worker named borealis is already connected.");
    socket.close();
    await expect.poll(async () => (await join(invited)).status).toBe(200);
    expect(said(await whoami(old))).toContain(
      "when a worker with the same name received a new one.",
    );
  });
});

describe("a master's join", () => {
  test("gets the cluster's secrets again after a lost answer, but nobody else does", async () => {
    const [invited, own] = [await invitation(world, "master"), unknownToken()];
    const secrets = { token, key, certificate: tls.certificate, journalUrl: "memory:" };
    for (const answer of [await join(invited, own), await join(invited, own)]) {
      expect([answer.json["master"], answer.headers["cache-control"]]).toEqual([
        secrets,
        "no-store",
      ]);
    }
    for (const other of [unknownToken(), invited]) {
      expect(said(await join(invited, other))).toBe("401 This invitation has no uses left.");
    }
    expect((await join(await invitation(world, "worker"), own)).status).toBe(409);
    expect((await whoami(own)).status).toBe(401);
  });

  test.each(["expired", "ended"])("is not repeated once the invitation has %s", async (how) => {
    const [invited, own] = [await invitation(world, "master", "b"), unknownToken()];
    expect((await join(invited, own)).status).toBe(200);
    if (how === "expired") world.clock.skipWall(limits.invitationMs);
    else await endName(world, "b");
    expect((await join(invited, own)).json).toMatchObject({ status: 401, ended: true });
  });

  test("is refused under a running master's name and on SQLite, and takes no use", async () => {
    const invited = await invitation(world, "master");
    const before = stateOf(world);
    expect(said(await join(invited, unknownToken(), "m1"))).toBe(
      "409 A master named m1 is already connected.",
    );
    Object.assign(world.journal, { engine: "sqlite" });
    const sentence = /The journal is a file on .+, so no other machine can become the leader/;
    expect(said(await join(invited))).toMatch(sentence);
    await expect(invitation(world, "master")).rejects.toThrow(sentence);
    expect(stateOf(world)).toEqual(before);
  });
});

describe("tokens", () => {
  test("can be made by an operator only as invitations for workers", async () => {
    const olga = await holder(world, "operator", "olga");
    const make = async (role: string, invites: boolean) => {
      const body = { hash: unknownToken().hash, name: "x", role, invitation: invites };
      return (await world.post("/v1/tokens", body, olga)).status;
    };
    for (const role of ["viewer", "submitter", "operator", "admin", "master"]) {
      expect([role, await make(role, true), await make(role, false)]).toEqual([role, 403, 403]);
    }
    expect([await make("worker", false), await make("worker", true)]).toEqual([403, 201]);
  });

  test("end by name, and a repeat lists the same jobs and tokens that are left behind", async () => {
    const ana = await holder(world, "admin", "ana");
    await invitation(world, "admin", "ana");
    await world.post("/v1/tokens", { hash: unknownToken().hash, name: "ci", role: "viewer" }, ana);
    const id = await submitAs(world, ana);
    await world.submit([1]);
    const { json } = await endName(world, "ana");
    const ended = [{ invitation: false }, { invitation: true }];
    expect(json).toMatchObject({ ended, jobs: [{ id }], jobsTotal: 1, made: [{ name: "ci" }] });
    const before = stateOf(world);
    expect((await endName(world, "ana")).json).toEqual(json);
    expect(stateOf(world)).toEqual(before);
    expect((await world.get("/v1/tokens")).json["items"]).toMatchObject([
      { name: "ci", by: "ana" },
    ]);
    const all = await world.get("/v1/tokens?all=1");
    expect(all.json["items"]).toHaveLength(3);
    expect(all.text).not.toContain(ana.hash);
  });

  test("can be ended by their holder, one or all, except for the cluster's own", async () => {
    const [laptop, desktop] = [
      await holder(world, "viewer", "ana"),
      await holder(world, "viewer", "ana"),
    ];
    expect((await world.post("/v1/leave", {}, laptop)).status).toBe(200);
    expect(said(await whoami(laptop))).toMatch(/^401 ana revoked this token at \d\d:\d\d/);
    expect((await endName(world, "ana", desktop)).status).toBe(200);
    expect((await whoami(desktop)).status).toBe(401);
    expect(said(await world.post("/v1/leave", {}))).toBe(
      "409 The cluster's own token cannot be revoked.",
    );
  });

  test("that are pasted as a name are neither stored nor shown", async () => {
    const invited = await invitation(world, "worker");
    for (const name of [invited.text, token]) {
      const made = await world.post("/v1/tokens", {
        hash: unknownToken().hash,
        name,
        role: "viewer",
      });
      for (const answer of [
        made,
        await endName(world, name),
        await join(invited, unknownToken(), name),
      ]) {
        expect(said(answer)).toBe("422 A token was passed where a name was expected.");
      }
    }
  });
});
