import { IncomingMessage } from "node:http";
import { Socket } from "node:net";
import { posix } from "node:path";
import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { testKey } from "./balancing/tables.fixture.ts";
import { ask, echo, gatewayFor, httpReplica, type Echoed } from "./gateway.fixture.ts";
import { requestHead } from "./headers.ts";
import { Peers } from "./peers.ts";
import { mayTraverse, parseTarget } from "./target.ts";

/** Each service answers with its name. */
async function cluster() {
  const routes = {
    web: [{ host: "", path: "/" }],
    api: [
      { host: "", path: "/api" },
      { host: "api.example", path: "/v1" },
    ],
    hidden: [],
  };
  const services = Object.entries(routes).map(async ([name, own]) => {
    const replica = await httpReplica((request, response) =>
      echo(request, response.setHeader("x-service", name)),
    );
    const functions = name === "hidden" ? [{ name: "square", repeatable: false }] : [];
    return { name, routes: own, replicas: [replica.local], version: { functions } };
  });
  const { port } = await gatewayFor(await Promise.all(services));
  const who = async (path: string, headers: Record<string, string>, method = "GET") => {
    const response = await ask(port, { path, headers, method });
    return (
      response.headers["x-service"] ?? `${response.status} ${response.json()["code"] as string}`
    );
  };
  return { port, who };
}

describe("a route", () => {
  it.each([
    ["localhost", "/", "web"],
    ["localhost", "/api", "api"],
    ["localhost", "/api?x=/../", "api"],
    ["localhost", "/api/users", "api"],
    ["localhost", "/apiary", "web"],
    ["localhost", "/API", "web"],
    ["localhost", "//api", "web"],
    ["localhost", "/a/../b", "web"],
    ["10.1.2.3:80", "/", "web"],
    ["[::1]:7480", "/api", "api"],
    ["API.Example.:8443", "/v1/a..b/...", "api"],
    ["api.example", "/admin", "404 unknown_service"],
    ["api.example", "//v1", "404 unknown_service"],
    ["api.example", "/v1%2fx", "404 unknown_service"],
    ["api.example", "/v1/../admin", "400 bad_request"],
    ["api.example", "/v1/%2e%2E/admin", "400 bad_request"],
    ["api.example", "/v1/x%2f.%252e%5cadmin", "400 bad_request"],
    ["api.example", "/v1/..;/admin", "400 bad_request"],
    ["rebound.example", "/", "421 wrong_host"],
    ["127.0.0.1.rebound.example", "/", "421 wrong_host"],
  ])("leads %s%s to %s", async (host, path, expected) => {
    expect(await (await cluster()).who(path, { host })).toBe(expected);
  });

  it("cannot be left by any path that a server could resolve", async () => {
    const unit = fc.constantFrom(
      "/",
      "/",
      ".",
      "..",
      "%2e",
      "%2F",
      "%252e",
      "\\",
      "%5c",
      ";",
      "a",
      "#",
    );
    const decoded = (path: string) => decodeURIComponent(path).replaceAll("\\", "/");
    const readings: readonly ((path: string) => string)[] = [
      (path) => new URL(path, "http://host").pathname,
      (path) => posix.normalize(decoded(path)),
      (path) => posix.normalize(decoded(decoded(path))),
      (path) => posix.normalize(decoded(path.replace(/;[^/]*/g, ""))),
    ];
    const property = fc.property(fc.string({ unit, maxLength: 8 }), (rest) => {
      if (mayTraverse(`/v1/${rest}`)) return;
      for (const read of readings) expect(read(`/v1/${rest}`)).toMatch(/^\/v1(\/|$)/);
    });
    await fc.assert(property, { numRuns: 10_000 });
  });

  it("is chosen by a host and a path that cannot break the new request's lines", async () => {
    const text = fc.string({
      unit: fc.constantFrom("http://", "/", ...'ab.:[]1@ \t\r\n"?#\\'.split("")),
    });
    const property = fc.property(text, text, (url, host) => {
      const target = parseTarget(url, host);
      if (target) expect(`${target.authority} ${target.url}`).toMatch(/^[\w.:[\]]+ \/\S*$/);
    });
    await fc.assert(property, { numRuns: 10_000 });
  });
});

describe("a call by name", () => {
  const key = { "skein-key": testKey };

  it("needs the key, and without it learns no name", async () => {
    const { who } = await cluster();
    for (const name of [
      { "skein-to": "hidden" },
      { "skein-to": "no" },
      { "skein-call": "square" },
    ]) {
      for (const wrong of [{}, { "skein-key": "" }, { "skein-key": "é".repeat(testKey.length) }]) {
        expect(await who("/", { ...name, ...wrong }, "POST")).toBe("401 unauthorized");
      }
    }
    expect(await who("/.skein/ready", { "skein-to": "hidden", host: "any", ...key })).toBe(
      "hidden",
    );
  });

  it("reaches a function with POST, and the replica never sees the key", async () => {
    const { port, who } = await cluster();
    const headers = { "skein-call": "square", ...key };
    const seen = (await ask(port, { method: "POST", headers, body: "12" })).json<Echoed>();
    expect([seen.headers["skein-call"], seen.body]).toEqual(["square", "12"]);
    expect(seen.fields).not.toContain(testKey);
    expect(await who("/", headers)).toBe("400 bad_request");
  });

  it("is told which names there are: as a problem, or as text in a browser", async () => {
    const { port } = await cluster();
    const headers = { "skein-to": "<b>", ...key };
    const detail =
      'No service or function is named "<b>". Available services: api, hidden, square, web.';
    const problem = await ask(port, { headers });
    expect([problem.headers["skein-error"], problem.json()["detail"]]).toEqual([
      "unknown_service",
      detail,
    ]);
    const page = await ask(port, { headers: { ...headers, accept: "text/html,*/*" } });
    expect(page.headers["content-type"]).toBe("text/plain; charset=utf-8");
    expect(page.body).toContain(`\n${detail}\nStart one with`);
  });
});

describe("what a client says about the first client", () => {
  function forwarded(remoteAddress: string): string[] {
    const socket = Object.defineProperty(new Socket(), "remoteAddress", { value: remoteAddress });
    const request = new IncomingMessage(socket);
    request.headers = { host: "a", "x-forwarded-for": "192.0.2.1", "x-forwarded-proto": "https" };
    request.rawHeaders = Object.entries(request.headers).flat().map(String);
    const peer = new Peers(["10.0.0.0/24", "fd00::5"]).of(socket);
    const target = { authority: "a", host: "a", url: "/", path: "/" };
    const head = requestHead(request, { target, peer, fn: undefined, connection: undefined });
    return head.split("\r\n").slice(2, -2);
  }

  it.each(["127.0.0.1", "::ffff:10.0.0.9", "fd00::5"])("is kept from %s", (address) => {
    expect(forwarded(address)).toEqual([
      `X-Forwarded-For: 192.0.2.1, ${address.replace("::ffff:", "")}`,
      "X-Forwarded-Proto: https",
      "X-Forwarded-Host: a",
      "X-Forwarded-Port: 443",
    ]);
  });

  it("is replaced from anybody else", () => {
    expect(forwarded("10.0.1.9")[0]).toBe("X-Forwarded-For: 10.0.1.9");
    expect(forwarded("fd00::6")).toEqual([
      "X-Forwarded-For: fd00::6",
      "X-Forwarded-Proto: http",
      "X-Forwarded-Host: a",
      "X-Forwarded-Port: 80",
      'Forwarded: for="[fd00::6]";host="a";proto=http',
    ]);
  });

  it.each(["balancer.example", "10.0.0.0/33", ""])("cannot be trusted by %j", (text) => {
    expect(() => new Peers([text])).toThrow(/is not an IP address/);
  });
});
