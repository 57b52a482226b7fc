import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { Dialer } from "../../lib/tls/dialer.ts";
import { proxyBodyLimit } from "../../protocol/errors.ts";
import { LogPush } from "./log-push.ts";

const [ofMaster, ofRouter] = ["application/problem+json", "application/json"];
const later = (afterMs: number) => ({ kind: "later", afterMs });
const refused = (text: string) => ({ kind: "refused", message: expect.stringContaining(text) });

test.for([
  ["an older master's 404 delays logs by a minute", 404, ofMaster, later(60_000)],
  ["a router's 404 does not delay logs", 404, ofRouter, later(0)],
  ["a master's Retry-After delays logs", 503, ofMaster, later(7_000)],
  ["a router's Retry-After does not delay logs", 503, ofRouter, later(0)],
  ["a master's 400 is final", 400, ofMaster, refused("{}")],
  ["a router's 400 drops no logs", 400, ofRouter, later(0)],
  ["a router's 413 is final, and names its limit", 413, ofRouter, refused(proxyBodyLimit.hint)],
] as const)("%s", async ([, status, type, expected]) => {
  const server = createServer((_, response) =>
    response.writeHead(status, { "content-type": type, "retry-after": "7" }).end("{}"),
  );
  onTestFinished(() => server.close().closeAllConnections());
  await once(server.listen(0, "127.0.0.1"), "listening");
  await using logs = new LogPush(() => "token", new Dialer());
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  expect(await logs.push(url, new Uint8Array(1))).toEqual(expected);
});
