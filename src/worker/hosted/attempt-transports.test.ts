import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { WebSocketServer } from "ws";
import { asRefusal } from "../../client/transport.ts";
import { newToken } from "../../protocol/access/token.ts";
import { linkHeader, linkMessage } from "../../protocol/routes/link.ts";
import { AttemptTransports } from "./attempt-transports.ts";

/** Responds with its name, over HTTP and on links. */
async function serve(name: string) {
  const server = createServer((_, response) => response.setHeader(linkHeader, "1").end(name));
  const links = new WebSocketServer({ server }).on("connection", (socket) =>
    socket.on("message", (message: Buffer) => {
      const id = Number(/\d+/.exec(message.toString()));
      socket.send(linkMessage({ id, status: 200, headers: {} }, name));
    }),
  );
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => server.close().closeAllConnections());
  const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  return { url, pin: undefined, server, links };
}

async function begin(pass = "pass") {
  const tunnel = await serve("tunnel");
  const transports = new AttemptTransports();
  onTestFinished(() => transports.leadTo(undefined));
  const step = async () => {
    const response = await transports.for(pass)({
      method: "POST",
      url: `${tunnel.url}/v1/attempt/steps`,
      headers: { authorization: "Bearer pass" },
      body: "{}",
      signal: undefined,
      silenceMs: 60_000,
    });
    return response.text();
  };
  return { transports, step };
}

test("steps bypass the tunnel on a link, which follows the leader and ends with the worker", async () => {
  const [{ transports, step }, first, second] = await Promise.all([
    begin(),
    serve("first"),
    serve("second"),
  ]);
  transports.leadTo(first);
  expect(await step()).toBe("first");
  transports.leadTo(second);
  expect(await step()).toBe("second");
  transports.leadTo(undefined);
  await expect.poll(() => first.links.clients.size + second.links.clients.size).toBe(0);
});

test("a leader without the worker's pin gets no task token, and steps keep using the tunnel", async () => {
  const [{ transports, step }, impostor] = await Promise.all([begin(), serve("impostor")]);
  const gotHandshake = once(impostor.server, "clientError").then(([, socket]) => socket.destroy());
  transports.leadTo({ url: impostor.url, pin: "ab".repeat(16) });
  await step();
  await gotHandshake;
  expect([await step(), impostor.links.clients.size]).toEqual(["tunnel", 0]);
});

test("another cluster at the leader's last address is an outage, and does not fail the step", async () => {
  const { step } = await begin(newToken("ab".repeat(16)));
  const error = await step().catch((thrown: unknown) => thrown);
  expect(error).toMatchObject({ cause: { code: "other_cluster" } });
  expect(asRefusal(error)).toBeUndefined();
});
