import { createReadStream } from "node:fs";
import { ClientRequest, type ServerResponse } from "node:http";
import { PassThrough, Readable } from "node:stream";
import { expect, onTestFinished, test, vi } from "vitest";
import { delay } from "../../lib/abort.ts";
import { Dialer } from "../../lib/tls/dialer.ts";
import { HttpPool, type PoolRequest } from "./http-pool.ts";
import { FakeMaster } from "./master.fixture.ts";

test("after a renewal, requests do not wait behind one that hangs, and that one may still finish", async () => {
  await using master = await FakeMaster.start();
  const held: ServerResponse[] = [];
  master.http = ({ url }, response) =>
    void (url === "/held" ? held.push(response) : response.end("new"));
  const pool = new HttpPool(new Dialer(), { connections: 1, silenceMs: 600_000 });
  onTestFinished(() => pool.destroy());
  const get = async (path: string) =>
    (await pool.request({ origin: master.url, path, method: "GET" })).body.text();
  const slow = get("/held");
  await master.until(() => held.length > 0);
  pool.renew();
  expect(await get("/")).toBe("new");
  held[0]?.end("old");
  expect(await slow).toBe("old");
});

/** A pool with one connection, so that a request which keeps it blocks the next. */
async function poolTo(http: FakeMaster["http"], silenceMs = 600_000) {
  const master = await FakeMaster.start();
  master.http = http;
  const pool = new HttpPool(new Dialer(), { connections: 1, silenceMs });
  onTestFinished(async () => {
    pool.destroy();
    await master[Symbol.asyncDispose]();
  });
  const send = (more: Partial<PoolRequest> = {}) =>
    pool.request({ origin: master.url, path: "/", method: "PUT", ...more });
  return { pool, send };
}

/** The short timeout begins with the response. Before that, a pause of this process would make the master silent. */
function impatientPoolTo(respond: (response: ServerResponse) => void) {
  const timeouts = vi.spyOn(ClientRequest.prototype, "setTimeout");
  onTestFinished(() => timeouts.mockRestore());
  return poolTo((_, response) => {
    const sent = timeouts.mock.contexts.at(-1) as ClientRequest;
    sent.setTimeout(250);
    respond(response);
  });
}

const megabyte = Buffer.alloc(1_048_576);

test("a body that fails while its request waits for a connection fails only that request", async () => {
  const { send } = await poolTo(() => {});
  send().catch(() => {});
  const body = createReadStream(`${import.meta.filename}.missing`);
  await expect(send({ body })).rejects.toMatchObject({ code: "ENOENT" });
});

test("a request that is aborted before it is sent closes its body", async () => {
  const { send } = await poolTo(() => {});
  send().catch(() => {});
  const [early, waiting] = [new PassThrough(), new PassThrough()];
  const controller = new AbortController();
  const sent = send({ body: waiting, signal: controller.signal });
  controller.abort(new Error("enough"));
  await expect(sent).rejects.toThrow("enough");
  await expect(send({ body: early, signal: controller.signal })).rejects.toThrow("enough");
  expect([early.destroyed, waiting.destroyed]).toEqual([true, true]);
});

test("an upload that is refused before its end frees its connection", async () => {
  const { send } = await poolTo((_, response) => void response.writeHead(503).end("full"));
  const body = new Readable({ read: () => void body.push(megabyte) });
  expect(await (await send({ body })).body.text()).toBe("full");
  expect((await send()).statusCode).toBe(503);
  expect(body.destroyed).toBe(true);
});

test("a master that is silent fails the request, before and during its response", async () => {
  const { send } = await poolTo(({ url }, response) => url === "/half" && response.write("a"), 50);
  await expect(send()).rejects.toMatchObject({ wasOpen: true });
  const half = send({ path: "/half" }).then(({ body }) => body.text());
  await expect(half).rejects.toMatchObject({ wasOpen: true });
});

test.each([1, megabyte.length])("a slow reader gets all of %d bytes", async (size) => {
  const { send } = await impatientPoolTo((response) => response.end(Buffer.alloc(size)));
  const { body } = await send();
  await delay(400);
  expect(await body.bytes()).toHaveLength(size);
});

test("a response that nobody reads does not keep its connection", async () => {
  const { send } = await impatientPoolTo((response) => response.end("a"));
  await send();
  expect((await send()).statusCode).toBe(200);
});

test("a response that arrives while the event loop is blocked is not a timeout", async () => {
  const { send } = await impatientPoolTo((response) => {
    response.end("a");
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 400);
  });
  expect(await (await send()).body.text()).toBe("a");
});

test("closing the pool fails a body that was not read, instead of emptying it", async () => {
  const { pool, send } = await poolTo((_, response) => void response.end("a"));
  const { body } = await send();
  pool.destroy();
  await delay(10);
  await expect(body.text()).rejects.toThrow("the connections were closed");
});
