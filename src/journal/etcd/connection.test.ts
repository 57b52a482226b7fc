import { once } from "node:events";
import type { AddressInfo } from "node:net";
import { createServer } from "node:tls";
import { expect, onTestFinished, test } from "vitest";
import { systemClock as clock } from "../../lib/clock.ts";
import { certificateFor, newKey } from "../../lib/tls/certificate.ts";
import { EtcdConnection } from "./connection.ts";

test("a connection that opens after it was given up, as when a cut heals, does not end the process", async () => {
  const key = newKey();
  const cert = certificateFor(key, "localhost");
  const server = createServer({ key, cert, ALPNProtocols: ["h2"] }, (socket) => {
    socket.on("error", () => {}).resume();
  });
  await once(server.listen(0, "localhost"), "listening");
  const uncaught: Error[] = [];
  const note = (error: Error) => uncaught.push(error);
  process.on("uncaughtExceptionMonitor", note);
  onTestFinished(() => {
    process.off("uncaughtExceptionMonitor", note);
    server.close();
  });
  const endpoint = `https://localhost:${(server.address() as AddressInfo).port}`;
  const connection = new EtcdConnection({ endpoint, tls: { ca: cert }, clock });
  connection.destroy(new Error("no answer in time"));
  await connection.closed;
  expect(uncaught).toEqual([]);
});
