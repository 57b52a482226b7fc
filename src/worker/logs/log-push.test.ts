import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { Dialer } from "../../lib/tls/dialer.ts";
import { problemText } from "../../protocol/responses.fixture.ts";
import { LogPush } from "./log-push.ts";

const [ofMaster, ofRouter] = [problemText("invalid"), "{}"];
const later = (afterMs: number) => ({ kind: "later", afterMs });
const refused = (text: string) => ({ kind: "refused", message: expect.stringContaining(text) });

test.for([
  ["a router's 404 does not delay logs", 404, ofRouter, later(0)],
  ["a master's Retry-After delays logs", 503, ofMaster, later(7_000)],
  ["a router's Retry-After does not delay logs", 503, ofRouter, later(0)],
  ["a master's 400 is final", 400, ofMaster, refused("It is invalid.")],
  ["a router's 200 stores no logs", 200, ofRouter, later(0)],
  ["a router's 400 drops no logs", 400, ofRouter, later(0)],
  ["a router's 413 is final, and names its limit", 413, ofRouter, refused("client_max_body_size")],
] as const)("%s", async ([, status, body, expected]) => {
  const server = createServer((_, response) =>
    response.writeHead(status, { "retry-after": "7" }).end(body),
  );
  onTestFinished(() => server.close().closeAllConnections());
  await once(server.listen(0, "127.0.0.1"), "listening");
  await using logs = new LogPush(() => "token", new Dialer());
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  expect(await logs.push(url, new Uint8Array(1))).toEqual(expected);
});
