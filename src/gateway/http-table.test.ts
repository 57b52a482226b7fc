// What the gateway does with each kind of request and response: the tables in
// docs/reference/services.md and docs/internals/gateway.md.

import { once } from "node:events";
import { describe, expect, it } from "vitest";
import { WebSocket, WebSocketServer } from "ws";
import { ask, echo, gatewayFor, head, httpReplica } from "./gateway.fixture.ts";
import { RawClient, rawReplica, until, type Echoed } from "./gateway.fixture.ts";

async function echoing() {
  const seen: (string | undefined)[] = [];
  const replica = await httpReplica((request, response) => {
    seen.push(request.url);
    echo(request, response);
  });
  return { seen, replica, ...(await gatewayFor([{ replicas: [replica.local] }])) };
}

async function answering(response: string) {
  const replica = await rawReplica((socket) => socket.write(response, "latin1"));
  return { replica, ...(await gatewayFor([{ replicas: [replica.local] }])) };
}

async function echoed(port: number, ...lines: readonly string[]): Promise<Echoed> {
  const response = await new RawClient(port, head(...lines, "Connection: close")).closed;
  return JSON.parse(response.slice(response.indexOf("{"), response.lastIndexOf("}") + 1));
}

const post = (...fields: string[]) => head("POST / HTTP/1.1", "Host: localhost", ...fields);
const get = (path = "/", ...fields: string[]) =>
  head(`GET ${path} HTTP/1.1`, "Host: localhost", ...fields);
const smuggled = `0\r\n\r\n${get("/smuggled")}`;

describe("a request that two servers could read differently", () => {
  it.each([
    ["a length and chunks", 400, post("Content-Length: 5", "Transfer-Encoding: chunked")],
    ["two lengths", 400, post("Content-Length: 5", "Content-Length: 50")],
    ["a length with a sign", 400, post("Content-Length: +5")],
    ["bare line feeds", 400, "GET / HTTP/1.1\nHost: localhost\n\n"],
    ["a space before a colon", 400, post("Transfer-Encoding : chunked")],
    ["a folded line", 400, post("X-A: b", " Content-Length: 5")],
    ["two hosts", 400, post("Host: other.localhost", "Content-Length: 5")],
    ["no host", 400, head("GET / HTTP/1.1")],
    ["a host with a path", 400, head("GET / HTTP/1.1", "Host: localhost/admin")],
    ["a user in the target", 400, get("http://web.localhost@localhost/")],
    ["gzip before chunked", 501, post("Transfer-Encoding: gzip, chunked")],
    ["identity", 501, post("Transfer-Encoding: identity")],
    ["chunks in HTTP/1.0", 400, head("POST / HTTP/1.0", "Transfer-Encoding: chunked")],
    ["CONNECT", 400, head("CONNECT localhost:1 HTTP/1.1", "Host: localhost:1")],
    ["OPTIONS *", 400, head("OPTIONS * HTTP/1.1", "Host: localhost")],
    ["headers without end", 431, `GET / HTTP/1.1\r\n${"X-A: b\r\n".repeat(10_000)}`],
  ])("is refused with a problem if it has %s", async (_, status, request) => {
    const { port, seen } = await echoing();
    const response = await new RawClient(port, request + smuggled).closed;
    expect(response).toMatch(new RegExp(`^HTTP/1.1 ${status} .*skein-error: .*"hint"`, "s"));
    await ask(port, { path: "/next" });
    expect(seen).toEqual(["/next"]);
  });

  it.each([
    ["is named by Connection", ["Connection: content-length"]],
    ["follows two thousand fields", Array.from({ length: 2_100 }, () => "a: b")],
  ])("keeps its length if that %s", async (_, fields) => {
    let got = "";
    const replica = await rawReplica((_socket, piece) => (got += piece));
    const { port } = await gatewayFor([{ replicas: [replica.local] }]);
    new RawClient(port).send(post(...fields, `Content-Length: ${smuggled.length}`) + smuggled);
    await until(() => expect(got).toContain("/smuggled"));
    expect(got).toContain(`\r\nContent-Length: ${smuggled.length}\r\n`);
  });
});

describe("the fields of a request", () => {
  it("pass unchanged and in order, with repeated ones apart", async () => {
    const { port } = await echoing();
    const trace = "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01";
    const sent = ["x-B: 1", "HOST: LocalHost:80", "Cookie: a=1", "X-b: 2", "Cookie: b=2"];
    sent.push(`traceparent: ${trace}`);
    const got = await echoed(port, "GET /a//b/%2e%2e?q=%zz HTTP/1.1", ...sent);
    expect(got.url).toBe("/a//b/%2e%2e?q=%zz");
    expect(got.fields.slice(0, 12)).toEqual(sent.flatMap((line) => line.split(": ")));
  });

  it("do not pass if they describe the connection, or could pass for the gateway's", async () => {
    const { port } = await echoing();
    const dropped = ["Connection: X-Hop", "X-Hop: 1", "Keep-Alive: 5", "Proxy-Authorization: a"];
    dropped.push("TE: trailers", "Trailer: X-Sum", "Skein-Key: k", "Skein_Call: f");
    dropped.push("X_Forwarded_Proto: https", "Content_Length: 7");
    const { headers } = await echoed(
      port,
      "GET / HTTP/1.1",
      "Host: localhost",
      "A_b: c",
      ...dropped,
    );
    expect(headers).toEqual({
      host: "localhost",
      a_b: "c",
      "x-forwarded-for": "127.0.0.1",
      "x-forwarded-proto": "http",
      "x-forwarded-host": "localhost",
      "x-forwarded-port": "80",
      forwarded: 'for=127.0.0.1;host="localhost";proto=http',
    });
  });

  it("give way to a host in the target", async () => {
    const replica = await httpReplica(echo);
    const routes = [{ host: "web.localhost", path: "/" }];
    const { port } = await gatewayFor([{ replicas: [replica.local], routes }]);
    const got = await echoed(port, "GET http://web.localhost?x HTTP/1.1", "Host: other.example");
    expect([got.url, got.headers["host"]]).toEqual(["/?x", "web.localhost"]);
  });

  it("lose their trailers, while the chunks arrive", async () => {
    let got = "";
    const replica = await rawReplica((_socket, piece) => (got += piece));
    const { port } = await gatewayFor([{ replicas: [replica.local] }]);
    const body = "2;x=y\r\nab\r\n0\r\nSkein-Call: f\r\n\r\n";
    new RawClient(port).send(post("Transfer-Encoding: Chunked") + body);
    await until(() => expect(got).toMatch(/\r\n\r\n2\r\nab\r\n0\r\n\r\n$/));
  });
});

describe("an address in a response", () => {
  /** The replica returns the request's X-Say as the field that X-Field names. PORT stands for its port. */
  async function saying() {
    const replica = await httpReplica(({ headers, socket }, response) => {
      const value = String(headers["x-say"]).replaceAll("PORT", String(socket.localPort));
      const port = String(headers["x-forwarded-port"]);
      response.writeHead(302, { [String(headers["x-field"])]: value }).end(port);
    });
    const { port } = await gatewayFor([{ replicas: [replica.local] }]);
    return async (field: string, say: string, more: Record<string, string> = {}) => {
      const headers = { host: "10.1.1.1:7480", "x-field": field, "x-say": say, ...more };
      const response = await ask(port, { headers });
      const value = String(response.headers[field]);
      return { value: value.replaceAll(replica.local.slice(-6), ":PORT"), port: response.body };
    };
  }

  it("becomes the client's if it is the replica's own", async () => {
    const said = await saying();
    for (const [field, say, expected] of [
      ["location", "http://localhost:PORT/a?b=1#c", "@/a?b=1#c"],
      ["location", "HTTPS://127.0.0.1:PORT", "@"],
      ["location", "http://[::]:PORT?a", "@?a"],
      ["location", "//0.0.0.0:PORT/a", "@/a"],
      ["location", "http://10.1.1.1:PORT/folder/", "@/folder/"],
      ["content-location", "http://[::1]:PORT/a", "@/a"],
      ["refresh", "0; URL='http://localhost:PORT/a'", "0; URL='@/a'"],
      ["link", "<http://localhost:PORT/1>; rel=a, <http://localhost:PORT>", "<@/1>; rel=a, <@>"],
    ] as const) {
      const value = expected.replaceAll("@", "http://10.1.1.1:7480");
      expect(await said(field, say)).toEqual({ value, port: "7480" });
    }
  });

  it("stays as it is otherwise", async () => {
    const said = await saying();
    for (const say of [
      "/a",
      "http://localhost:3000/a",
      "http://localhost:PORT0/a",
      "http://other.example:PORT/a",
      "http://localhost:PORT@other.example/",
      "https://login.example/?back=http://localhost:PORT/a",
    ]) {
      expect((await said("location", say)).value).toBe(say);
    }
  });

  it("becomes that of the balancer in front, whose port the replica is told too", async () => {
    const said = await saying();
    const via = (more: Record<string, string>) =>
      said("location", "http://localhost:PORT/a", { "x-forwarded-proto": "https", ...more });
    const host = { "x-forwarded-host": "shop.example, inner.example" };
    expect(await via(host)).toEqual({ value: "https://shop.example/a", port: "443" });
    expect(await via({ ...host, "x-forwarded-port": "8443" })).toEqual({
      value: "https://shop.example:8443/a",
      port: "8443",
    });
    expect((await via({ "x-forwarded-host": "a/b" })).value).toBe("https://10.1.1.1:7480/a");
  });
});

describe("a response", () => {
  const ok = (...fields: string[]) => `${head("HTTP/1.1 200 Fine", ...fields)}hi`;

  it("keeps its reason, its fields and their bytes, but not those of the connection", async () => {
    const name = Buffer.from('attachment; filename="voilà€"').toString("latin1");
    const kept = ["Set-Cookie: a=1", "x-A: voil\xc3\xa0", "Set-Cookie: b=2"];
    const dropped = ["Connection: x-hop", "X-Hop: 1", "Skein-Error: forged", "Proxy-A: b"];
    const { port } = await answering(
      ok(...kept, ...dropped, "Content-Length: 2", `Content-Disposition: ${name}`),
    );
    const response = await new RawClient(port, get("/", "Connection: close")).closed;
    const lines = [
      "HTTP/1.1 200 Fine",
      ...kept,
      `Content-Disposition: ${name}`,
      "Content-Length: 2",
    ];
    expect(response.replace(/Date: .*\r\n/, "")).toBe(`${head(...lines, "Connection: close")}hi`);
  });

  it("tells the client that its connection is kept for 620 s", async () => {
    const { port } = await answering(ok("Content-Length: 2", "Keep-Alive: timeout=5"));
    const client = new RawClient(port, get());
    await client.gets("hi");
    expect(client.received.match(/Keep-Alive.*/g)).toEqual(["Keep-Alive: timeout=620"]);
  });

  it("may end with its connection, as in HTTP/1.0", async () => {
    const replica = await rawReplica((socket) => socket.end(`${head("HTTP/1.0 200 OK")}hi`));
    const { port } = await gatewayFor([{ replicas: [replica.local] }]);
    expect([(await ask(port)).body, (await ask(port)).body]).toEqual(["hi", "hi"]);
  });

  it("has no body after a HEAD, even if the replica writes one", async () => {
    const { port } = await answering(ok("Content-Length: 2"));
    const { headers, body } = await ask(port, { method: "HEAD" });
    expect([headers["content-length"], body]).toEqual(["2", ""]);
    expect((await ask(port)).body).toBe("hi");
  });

  it("follows its 103, which passes at once", async () => {
    const hint = head("HTTP/1.1 103 Early Hints", "Link: </a.css>; rel=preload");
    const { port, replica } = await answering(head("HTTP/1.1 100 Continue") + hint);
    const client = new RawClient(port, get());
    await until(() => expect(client.received).toBe(hint));
    for (const socket of replica.sockets) socket.write(ok("Content-Length: 2"));
    await client.gets("200 Fine");
  });

  it("passes piece by piece, beginning with its head", async () => {
    const fields = ["Content-Type: text/event-stream", "X-A: \xe9", "Transfer-Encoding: chunked"];
    const { port, replica } = await answering(head("HTTP/1.1 200 OK", ...fields));
    const client = new RawClient(port, get());
    await client.gets("X-A: \xe9\r\n");
    for (const socket of replica.sockets) socket.write("9\r\ndata: 1\n\n\r\n");
    await client.gets("data: 1");
  });

  it("passes while the upload goes on", async () => {
    const replica = await httpReplica((request, response) => request.pipe(response));
    const { port } = await gatewayFor([{ replicas: [replica.local] }]);
    const client = new RawClient(port, `${post("Content-Length: 11")}first`);
    await client.gets("first");
    client.send("second");
    await client.gets("second\r\n0\r\n\r\n");
  });

  it("arrives although the replica closes in the middle of a large upload", async () => {
    const refusal = head("HTTP/1.1 413 Too Large", "Content-Length: 0");
    const replica = await rawReplica((socket) => socket.write(refusal, () => socket.destroy()));
    const { port } = await gatewayFor([{ replicas: [replica.local] }]);
    for (let n = 0; n < 10; n++) {
      await new RawClient(port, post("Content-Length: 4000000") + "x".repeat(4e6)).gets(" 413 ");
    }
  });

  it.each([
    ["another protocol", "SSH-2.0-OpenSSH\r\n", "does not begin with a status line"],
    ["two lengths", ok("Content-Length: 2", "Transfer-Encoding: chunked"), "length twice"],
    ["an unasked 101", head("HTTP/1.1 101 Switching"), "unexpected 101"],
  ])("becomes a 502 that names the fault if it is %s", async (_, response, fault) => {
    const { status, json } = await ask((await answering(response)).port);
    expect([status, json()["detail"]]).toEqual([502, expect.stringContaining(fault)]);
  });

  it("never looks whole if the replica ended in the middle of it", async () => {
    const { port, replica } = await answering(
      `${head("HTTP/1.1 200 OK", "Transfer-Encoding: chunked")}2\r\nhi\r\n`,
    );
    const client = new RawClient(port, get());
    await client.gets("hi");
    replica.kill();
    expect(await client.closed).toMatch(/hi\r\n$/);
  });

  it("is never made of what a replica wrote after the one before", async () => {
    const extra = `${head("HTTP/1.1 200 OK", "Content-Length: 6")}secret`;
    const { port, replica } = await answering(ok("Content-Length: 2") + extra);
    expect([(await ask(port)).body, (await ask(port)).body]).toEqual(["hi", "hi"]);
    await until(() => expect(replica.sockets.size).toBe(0));
  });
});

describe("a client", () => {
  it("that expects 100 gets it when a replica has the call", async () => {
    const replica = await httpReplica(echo);
    const { port, leader } = await gatewayFor([{ replicas: [], wakes: true }]);
    const client = new RawClient(port, post("Expect: 100-continue", "Content-Length: 2"));
    await until(() => expect(leader.last?.services["web"]?.waiting).toBe(1));
    expect(client.received).toBe("");
    await leader.publish({ replicas: [replica.local] });
    await client.gets("HTTP/1.1 100 Continue");
    client.send("hi");
    await client.gets('"body":"hi"');
    expect(client.received).not.toMatch(/expect/i);
  });

  it("that expects anything else gets 417, and cannot end the gateway with a handshake behind it", async () => {
    const { port, seen } = await echoing();
    const unknown = get("/", "Expect: magic");
    await new RawClient(port, unknown + get("/", "Connection: Upgrade", "Upgrade: websocket"))
      .closed;
    expect(await new RawClient(port, unknown).closed).toMatch(/^HTTP\/1.1 417 .*"hint"/s);
    await ask(port, { path: "/next" });
    expect(seen).toEqual(["/next"]);
  });

  it("that resets its connection cannot end the gateway with a handshake that it sent ahead", async () => {
    const { port } = await echoing();
    const ready = get("/.skein/ready");
    const client = new RawClient(port, ready);
    await client.gets("ready\n");
    // The first response cannot be written, while Node keeps parsing the packet.
    client.send(
      ready +
        post("Content-Length: 2") +
        "ab" +
        get("/", "Connection: Upgrade", "Upgrade: websocket"),
    );
    client.socket.resetAndDestroy();
    await client.closed;
    expect((await ask(port)).status).toBe(200);
  });

  it("that asks for h2c gets HTTP/1.1, again and again", async () => {
    const { port } = await echoing();
    const client = new RawClient(port);
    const fields = ["Connection: Upgrade, HTTP2-Settings", "Upgrade: h2c", "HTTP2-Settings: AA"];
    for (let n = 10; n < 30; n++) {
      client.send(`${post(...fields, "Content-Length: 2")}${n}`);
      await client.gets(`"body":"${n}"`);
    }
    expect(client.received).not.toMatch(/h2c|HTTP2/);
  });

  it("that closes its half counts as gone, and the replica's connection closes", async () => {
    const { port, replica, leader } = await answering("");
    const client = new RawClient(port, get());
    await until(() => expect(replica.sockets.size).toBe(1));
    client.socket.end();
    await until(() => expect(replica.sockets.size).toBe(0));
    await until(() => expect(leader.last?.services["web"]?.outcomes).toEqual({ gone: 1 }));
  });

  it("that sends requests ahead gets them carried out one after the other", async () => {
    const { port, seen, replica } = await echoing();
    const all = get("/1") + get("/2") + get("/3", "Connection: close");
    const responses = await new RawClient(port, all).closed;
    expect(responses.match(/"url":"\/\d"/g)).toEqual(seen.map((url) => `"url":"${url}"`));
    expect(seen).toEqual(["/1", "/2", "/3"]);
    expect(replica.sockets.size).toBeLessThanOrEqual(1);
  });
});

describe("a WebSocket", () => {
  async function chat() {
    const replica = await httpReplica(echo);
    const verifyClient = ({ req }: { req: { url?: string | undefined } }) => req.url !== "/no";
    const server = new WebSocketServer({ server: replica.server, verifyClient });
    server.on("connection", (socket) => {
      socket.send("welcome");
      socket.on("message", (data) => socket.send(data));
    });
    const shape = { replicas: [replica.local], version: { concurrency: 1 } };
    return { replica, ...(await gatewayFor([shape])) };
  }

  it("carries messages both ways, takes no room, and is counted until it closes", async () => {
    const { port, leader, replica } = await chat();
    const socket = new WebSocket(`ws://127.0.0.1:${port}/`, "chat");
    expect(String((await once(socket, "message"))[0])).toBe("welcome");
    expect(socket.protocol).toBe("chat");
    const large = Buffer.alloc(3_000_000, "ab");
    socket.send(large);
    expect(large.equals((await once(socket, "message"))[0])).toBe(true);
    expect((await ask(port)).status).toBe(200);
    await until(() => expect(leader.last?.services["web"]).toMatchObject({ calls: 0, sockets: 1 }));
    socket.terminate();
    await until(() => expect(leader.last?.services["web"]?.sockets).toBe(0));
    await until(() => expect(replica.sockets.size).toBe(0));
  });

  it("closes when its replica ends", async () => {
    const { port, replica } = await chat();
    const socket = new WebSocket(`ws://127.0.0.1:${port}/`);
    await once(socket, "open");
    replica.kill();
    expect((await once(socket, "close"))[0]).toBe(1006);
  });

  it("that the replica refuses gets that response, and no tunnel", async () => {
    const { port } = await chat();
    const fields = ["Connection: Upgrade", "Upgrade: WebSocket", "Sec-WebSocket-Version: 13"];
    const handshake = get("/no", ...fields, "Sec-WebSocket-Key: dGhlIHNhbXBsZSBub25jZQ==");
    const response = await new RawClient(port, handshake + get("/smuggled")).closed;
    expect(response.match(/HTTP\/1.1 \d+/g)).toEqual(["HTTP/1.1 401"]);
  });
});
