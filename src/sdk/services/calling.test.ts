// `call` and `fetch` against servers that play gateways, and a master that only lists them.

import { once } from "node:events";
import { createServer, type RequestListener, type Server } from "node:http";
import { createServer as createTlsServer } from "node:https";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import { describe, expect, expectTypeOf, onTestFinished, test, vi } from "vitest";
import { createClient } from "../../client/index.ts";
import { networkId } from "../../lib/network-id.ts";
import { certificateFor, newKey, pinOf } from "../../lib/tls/certificate.ts";
import { SkeinError, toProblem } from "../../protocol/errors.ts";
import { limits } from "../../protocol/limits.ts";
import type { GatewaysView } from "../../protocol/services/gateway-views.ts";
import { defineTask } from "../define-task.ts";
import { Skein } from "../skein.ts";

type Listed = GatewaysView["items"][number];

const echo: RequestListener = (request, response) => void request.pipe(response);
const breaks: RequestListener = (request) => void request.socket.destroy();
const square = defineTask({ name: "square", run: (n: number) => n * n });
const twice = defineTask({ name: "twice", retry: { attempts: 2 }, run: (n: number) => n });

async function listen(server: Server): Promise<{ port: number; stop: () => void }> {
  await once(server.listen(0, "127.0.0.1"), "listening");
  const stop = () => server.close().closeAllConnections();
  onTestFinished(stop);
  return { port: (server.address() as AddressInfo).port, stop };
}

/** With a key it speaks TLS, and is listed as if it were on another machine. */
async function gateway(answer: RequestListener = echo, key?: string) {
  const seen = { calls: 0, connections: 0, keys: new Set<unknown>() };
  const server = key ? createTlsServer({ key, cert: certificateFor(key) }) : createServer();
  server.on("connection", () => seen.connections++);
  server.on("request", (request, response) => {
    seen.calls++;
    seen.keys.add(request.headers["skein-key"]);
    answer(request, response);
  });
  const { port, stop } = await listen(server);
  const listed: Listed = {
    id: `gw-${port}`,
    localUrl: `http://127.0.0.1:${port}`,
    network: key ? "elsewhere" : networkId(),
    url: key ? `https://127.0.0.1:${port}` : null,
    pin: key ? pinOf(key) : null,
    upToDate: true,
    silentMs: 0,
  };
  return { seen, listed, stop };
}

async function connected(gateways: readonly { listed: Listed }[], isOwnCluster = false) {
  const master = { items: gateways.map(({ listed }) => listed), asked: 0 };
  const server = createServer(({ url = "" }, response) => {
    master.asked++;
    response.setHeader("skein-index", "0");
    const isList = url.startsWith("/v1/gateways");
    response.end(JSON.stringify(isList ? { key: "the key", items: master.items } : { items: [] }));
  });
  const { port, stop } = await listen(server);
  const client = createClient({ masters: [`http://127.0.0.1:${port}`], token: "t" });
  const skein = new Skein(client, async () => {}, { isOwnCluster });
  onTestFinished(() => skein.close());
  return { skein, master, killMaster: stop };
}

/** Moves the clock that the list of gateways goes by. */
function skipTime(): (ms: number) => void {
  const now = performance.now.bind(performance);
  let skipped = 0;
  const spy = vi.spyOn(performance, "now").mockImplementation(() => now() + skipped);
  onTestFinished(() => spy.mockRestore());
  return (ms) => void (skipped += ms);
}

describe("the choice of a gateway", () => {
  test("calls are spread over all gateways, on connections that are kept", async () => {
    const all = [await gateway(), await gateway()];
    const { skein } = await connected(all);
    for (let n = 0; n < 40; n++) expect(await skein.call("echo", n)).toBe(n);
    for (const { seen } of all) {
      expect(seen).toMatchObject({ calls: 20, keys: new Set(["the key"]) });
      expect(seen.connections).toBeLessThanOrEqual(2);
    }
  });

  test("a gateway that holds a call gets no more while another one answers", async () => {
    const [hung, well] = [await gateway(() => {}), await gateway()];
    const { skein } = await connected([hung, well]);
    const first = [1, 2].map((n) => skein.call("echo", n).catch(() => {}));
    await Promise.race(first);
    for (let n = 0; n < 10; n++) await skein.call("echo", n);
    expect(well.seen.calls).toBe(11);
  });

  test("any call goes to another gateway if one refuses the connection, even a streamed one", async () => {
    const [dead, well] = [await gateway(), await gateway()];
    dead.stop();
    const { skein } = await connected([dead, well]);
    const post = async () =>
      (
        await skein.fetch("web", "/", { method: "POST", body: new Blob(["goose"]).stream() })
      ).text();
    expect(await Promise.all([post(), post()])).toEqual(["goose", "goose"]);
  });

  test("a call whose connection breaks is sent again only if that is safe, and only once", async () => {
    const all = [await gateway(breaks), await gateway(breaks), await gateway(breaks)];
    const { skein } = await connected(all);
    const tries = async (call: Promise<unknown>) => {
      await expect(call).rejects.toMatchObject({ code: "call_broken" });
      return all.reduce((sum, { seen }) => sum + seen.calls + (seen.calls = 0), 0);
    };
    const keyed = { method: "POST", headers: { "Idempotency-Key": "k" }, body: "x" };
    expect(await tries(skein.call(square, 1))).toBe(1);
    expect(await tries(skein.call(twice, 1))).toBe(2);
    expect(await tries(skein.fetch("web", "/"))).toBe(2);
    expect(await tries(skein.fetch("web", "/", { method: "POST" }))).toBe(1);
    expect(await tries(skein.fetch("web", "/", keyed))).toBe(2);
    expect(await tries(skein.fetch("web", "/", { ...keyed, body: new Blob(["x"]).stream() }))).toBe(
      1,
    );
  });

  test("a gateway that reaches no replica passes the call on to one other gateway", async () => {
    const down: RequestListener = (_, response) => {
      response.writeHead(503, { "skein-error": "service_down" });
      response.end(JSON.stringify(toProblem(new SkeinError("service_down", "No table."))));
    };
    const { skein } = await connected([await gateway(down), await gateway()]);
    expect(await Promise.all([skein.call(square, 1), skein.call(square, 2)])).toEqual([1, 2]);
    const all = [await gateway(down), await gateway(down), await gateway(down)];
    const call = (await connected(all)).skein.call(square, 1);
    await expect(call).rejects.toMatchObject({ code: "service_down" });
    expect(all.filter(({ seen }) => seen.calls > 0)).toHaveLength(2);
  });

  test("a new gateway is found, an empty list is ignored, and calls go on without a master", async () => {
    const skip = skipTime();
    const [first, second] = [await gateway(), await gateway()];
    const { skein, master, killMaster } = await connected([first]);
    const later = async () => {
      skip(limits.gatewayListMs + 1);
      expect(await skein.call("echo", 1)).toBe(1);
    };
    await later();
    master.items = [second.listed];
    await expect.poll(() => later().then(() => second.seen.calls)).toBeGreaterThan(0);
    master.items = [];
    const { asked } = master;
    while (master.asked < asked + 3) await later();
    killMaster();
    for (let n = 0; n < 20; n++) await later();
  });

  test("a call waits for a gateway that comes back on another port, but not for ever", async () => {
    const skip = skipTime();
    const [old, next] = [await gateway(), await gateway()];
    old.stop();
    const { skein, master } = await connected([old]);
    const hopeless = skein.call("echo", 1).catch((error: unknown) => error);
    await expect.poll(() => master.asked).toBeGreaterThan(2);
    skip(limits.gatewayWaitMs);
    expect(await hopeless).toMatchObject({
      code: "unreachable",
      message: expect.stringContaining("ECONNREFUSED"),
    });
    const call = skein.call("echo", 2);
    master.items = [next.listed];
    expect(await call).toBe(2);
  });

  test("on another machine only the owner of the pin gets the key", async () => {
    const [own, other] = [await gateway(echo, newKey()), await gateway(echo, newKey())];
    const impostor = { listed: { ...other.listed, pin: own.listed.pin } };
    const { skein } = await connected([impostor, own]);
    await Promise.all([1, 2, 3, 4].map((n) => skein.call("echo", n)));
    expect([own.seen.calls, other.seen.calls]).toEqual([4, 0]);
    expect(other.seen.connections).toBeGreaterThan(0);
  });

  test("the key never goes over plain HTTP to a gateway of another network", async () => {
    const { listed, seen } = await gateway();
    const lists = [
      { network: "elsewhere" },
      { network: "" },
      { network: "x", url: listed.localUrl },
    ];
    const { skein } = await connected(lists.map((more) => ({ listed: { ...listed, ...more } })));
    await expect(skein.call("echo", 1)).rejects.toThrow(/listens only on loopback/);
    expect(seen.connections).toBe(0);
  });

  test("a cluster without services says so at once, and says if connect() started it", async () => {
    const { skein } = await connected([], true);
    await expect(skein.call("sqare", 1)).rejects.toThrow(/"sqare".*SKEIN_URL is not set/);
  });
});

describe("call", () => {
  test("keeps the types of values, and knows those of its task", async () => {
    const { skein } = await connected([await gateway()]);
    const value = new Map([["big", [2n ** 70n, new Uint8Array([1]), "ü"]]]);
    expect(await skein.call("echo", value)).toEqual(value);
    expectTypeOf(await skein.call(square, 1)).toEqualTypeOf<number>();
    expectTypeOf(await skein.call<typeof square>("square", 1)).toEqualTypeOf<number>();
    expectTypeOf(await skein.call("square", "1")).toEqualTypeOf<unknown>();
    // @ts-expect-error the input is a number
    await skein.call(square, "1");
    // @ts-expect-error the input is a number
    await skein.call<typeof square>("square", "1");
    await expect(skein.call("echo", () => 1)).rejects.toMatchObject({ code: "bad_input" });
    await expect(skein.call("a\r\nb", 1)).rejects.toMatchObject({ code: "unknown_service" });
  });

  test("a timeout, an abort and close() each end the call, and the gateway sees it go", async () => {
    let gone = 0;
    const hung = await gateway((_, response) => void response.on("close", () => gone++));
    const { skein } = await connected([hung]);
    const stop = new AbortController();
    const aborted = skein.call(twice, 1, { signal: stop.signal }).catch((error: unknown) => error);
    const closed = skein.call(twice, 1).catch((error: unknown) => error);
    await expect.poll(() => hung.seen.calls).toBe(2);
    stop.abort(new RangeError("enough"));
    expect(await aborted).toBeInstanceOf(RangeError);
    await expect.poll(() => gone).toBe(1);
    await expect(skein.call(twice, 1, { timeout: "20ms" })).rejects.toMatchObject({
      code: "call_timeout",
    });
    await skein.close();
    expect(await closed).toMatchObject({ code: "unreachable" });
    await expect(skein.call(twice, 1)).rejects.toThrow(/was closed/);
  });
});

describe("fetch", () => {
  test("streams both ways at once, and a cancel reaches the gateway", async () => {
    const gone = Promise.withResolvers<void>();
    const duplex = await gateway((request, response) => {
      response.on("close", gone.resolve).flushHeaders();
      request.on("data", (chunk) => response.write(chunk));
    });
    const { skein } = await connected([duplex]);
    const { readable, writable } = new TransformStream<Uint8Array, Uint8Array>();
    const writer = writable.getWriter();
    void writer.write(Buffer.from("ping"));
    const reader = (
      await skein.fetch("web", "/", { method: "POST", body: readable })
    ).body?.getReader();
    const next = async () => Buffer.from((await reader?.read())?.value ?? []).toString();
    expect(await next()).toBe("ping");
    void writer.write(Buffer.from("pong"));
    expect(await next()).toBe("pong");
    await reader?.cancel();
    await gone.promise;
  });

  test("returns what the service says, and throws what the gateway says", async () => {
    const answer: RequestListener = ({ url, headers }, response) => {
      if (url === "/full") {
        response.writeHead(503, { "skein-error": "service_full" });
        return void response.end(
          JSON.stringify(toProblem(new SkeinError("service_full", "Busy."))),
        );
      }
      response.writeHead(url === "/empty" ? 204 : 503, { "set-cookie": ["a=1", "b=2"] });
      response.end(`${url} ${String(headers["skein-to"])} ${String(headers["skein-call"])}`);
    };
    const { skein } = await connected([await gateway(answer)]);
    const headers = { "Skein-To": "other", "Skein-Call": "square", Connection: "upgrade" };
    const response = await skein.fetch("web", "/a b?c=ü", { headers });
    expect([response.status, await response.text()]).toEqual([
      503,
      "/a%20b?c=%C3%BC web undefined",
    ]);
    expect(response.headers.getSetCookie()).toEqual(["a=1", "b=2"]);
    expect((await skein.fetch("web", "/empty")).body).toBeNull();
    await expect(skein.fetch("web", "/full")).rejects.toMatchObject({ code: "service_full" });
    await expect(skein.fetch("web", "users")).rejects.toMatchObject({ code: "invalid" });
  });

  test("a status that no Response can have is an error that names it, and is not asked for again", async () => {
    const gone = Promise.withResolvers<void>();
    const odd = await gateway((_, response) => {
      response.on("close", gone.resolve).writeHead(999).write("without end");
    });
    const { skein } = await connected([odd]);
    await expect(skein.fetch("web")).rejects.toThrow(
      /web responded with the invalid HTTP status 999/,
    );
    await gone.promise;
    expect(odd.seen.calls).toBe(1);
  });

  test("sends a form with its boundary", async () => {
    const form = await gateway((request, response) => {
      response.setHeader("content-type", request.headers["content-type"] ?? "");
      void text(request).then((body) => response.end(body));
    });
    const { skein } = await connected([form]);
    const body = new FormData();
    body.set("bird", "goose");
    const response = await skein.fetch("web", "/", { method: "POST", body });
    expect((await response.formData()).get("bird")).toBe("goose");
  });

  test("a body that fails, on either side, is an error and not a short body", async () => {
    const cut = await gateway(({ method, socket }, response) => {
      if (method === "GET") response.write("half", () => socket.destroy());
    });
    const { skein } = await connected([cut]);
    await expect((await skein.fetch("web")).text()).rejects.toMatchObject({ code: "call_broken" });
    const body = new ReadableStream({ pull: () => Promise.reject(new RangeError("no disk")) });
    await expect(skein.fetch("web", "/", { method: "PUT", body })).rejects.toThrow("no disk");
  });
});
