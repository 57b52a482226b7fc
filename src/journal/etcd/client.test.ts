// These tests use a fake etcd server, for behavior that the installed version does not show.

import { describe, expect, it } from "vitest";
import { EngineUnavailable } from "../unavailable.ts";
import { clientOf, denied, etcdLike, header, healthy, type Answer } from "./etcd-like.fixture.ts";
import { headerOf, methods } from "./messages.ts";
import { bytesField } from "./protobuf.fixture.ts";

const ask = Buffer.from([0x0a, 1, 0x78]);
const stale = { code: 16, message: "etcdserver: invalid auth token" };

describe("the client of etcd", () => {
  it("does without a status that is for administrators only", async () => {
    const { port } = await etcdLike((method) => (method === methods.status ? denied : header(5)));
    const client = clientOf(port);
    const { status } = await client.survey();
    expect(status).toMatchObject({ leader: "hidden", header: { clusterId: "7", revision: 5 } });
    await expect(client.status()).resolves.toMatchObject({ leader: "hidden" });
  });

  it("logs in once, and once more when its token is not taken", async () => {
    const token = Buffer.concat([header(1), bytesField(2, "t")]);
    const { port, calls } = await etcdLike((method, call) => {
      if (method === methods.status) return healthy;
      if (method === methods.authenticate) return token;
      return call === 2 ? stale : header(2);
    });
    const client = clientOf(port, { name: "me", password: "secret" });
    for (let count = 0; count < 3; count++) await client.call(methods.range, ask);
    expect(calls.filter((one) => one === methods.authenticate)).toHaveLength(2);
    expect(calls.filter((one) => one === methods.range)).toHaveLength(4);
  });

  it("writes a call once, whatever becomes of it", async () => {
    const answers = new Map<number, Answer>([
      [1, "silence"],
      [2, "reset"],
      [3, { code: 14, message: "etcdserver: leader changed" }],
    ]);
    const { port, calls } = await etcdLike((method, call) =>
      method === methods.status ? healthy : (answers.get(call) ?? header(2)),
    );
    const client = clientOf(port);
    await client.survey();
    const silent = client.call(methods.txn, ask, { limitMs: 20 });
    await expect(silent).rejects.toThrow(EngineUnavailable);
    for (let count = 0; count < 2; count++) {
      await expect(client.call(methods.txn, ask)).rejects.toThrow(EngineUnavailable);
    }
    await client.call(methods.txn, ask);
    expect(calls.filter((one) => one === methods.txn)).toHaveLength(4);
  });

  it("goes on without a login while users are switched off, and logs in once they are on", async () => {
    const off = { code: 9, message: "etcdserver: authentication is not enabled" };
    const empty = { code: 3, message: "etcdserver: user name is empty" };
    let areOn = false;
    const { port, calls } = await etcdLike((method, _, token) => {
      if (method === methods.authenticate) {
        return areOn ? Buffer.concat([header(1), bytesField(2, "t")]) : off;
      }
      if (areOn !== (token !== undefined)) return areOn ? empty : stale;
      return method === methods.status ? healthy : header(2);
    });
    const client = clientOf(port, { name: "me", password: "secret" });
    for (let count = 0; count < 3; count++) await client.call(methods.range, ask);
    expect(calls.filter((one) => one === methods.authenticate)).toHaveLength(1);
    areOn = true;
    await client.call(methods.range, ask);
    areOn = false;
    await client.call(methods.range, ask);
  });

  it("shows its token when it asks for a status", async () => {
    const { port } = await etcdLike((method, _, token) => {
      if (method === methods.authenticate) return Buffer.concat([header(1), bytesField(2, "t")]);
      return token === undefined ? denied : healthy;
    });
    const { status } = await clientOf(port, { name: "me", password: "secret" }).survey();
    expect(status.version).toBe("3.6.9");
  });

  it("asks again when a read shows an old state, and halts only if etcd's log does too", async () => {
    const shown = [9, 8, 9, 8];
    let log = 9;
    const { port } = await etcdLike((method, call) => {
      if (method === methods.status) return healthy;
      return header(method === methods.txn ? log : (shown[call - 1] ?? 8));
    });
    const client = clientOf(port);
    const linear = { linear: "read" } as const;
    await client.call(methods.range, ask, linear);
    expect(headerOf(await client.call(methods.range, ask, linear)).revision).toBe(9);
    log = 8;
    await expect(client.call(methods.range, ask, linear)).rejects.toMatchObject({
      kind: "head_went_back",
      message: expect.stringContaining("revision 8"),
    });
  });

  it("halts when another cluster answers", async () => {
    const { port } = await etcdLike((method) => {
      if (method === methods.status) return healthy;
      return method === methods.range ? header(9) : header(10, 8);
    });
    const client = clientOf(port);
    await client.call(methods.range, ask);
    const foreign = { kind: "foreign_journal" };
    await expect(client.call(methods.txn, ask)).rejects.toMatchObject(foreign);
    await expect(client.call(methods.range, ask)).rejects.toMatchObject(foreign);
  });
});
