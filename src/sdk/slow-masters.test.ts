// With several addresses, a missed probe ends a call before the transport can report a silent connection.

import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { expect, onTestFinished, test, vi } from "vitest";
import { createClient } from "../client/index.ts";
import { fetchTransport } from "../client/transport.ts";
import { connect } from "./connect.ts";

/** Returns the URLs of a master that misses its probe, and of one that responds. */
async function startMasters() {
  vi.useFakeTimers({
    toFake: ["setTimeout", "clearTimeout", "setInterval", "clearInterval", "performance"],
  });
  onTestFinished(() => void vi.useRealTimers());
  const slow = createServer();
  const other = createServer((_request, response) =>
    response.setHeader("skein-index", "0").end('{"items":[]}'),
  );
  const urls: string[] = [];
  for (const server of [slow, other]) {
    onTestFinished(() => server.close().closeAllConnections());
    await once(server.listen(0, "127.0.0.1"), "listening");
    urls.push(`http://127.0.0.1:${(server.address() as AddressInfo).port}`);
  }
  // The first request is the call, and the second is the probe.
  slow.on("request", () => vi.advanceTimersByTime(1_000));
  return urls;
}

test("`connect` keeps trying after one of several masters has missed a probe", async () => {
  const urls = await startMasters();
  const connecting = connect({ url: urls.join(), token: "secret", retryMs: 0 });
  await expect(connecting.then((skein) => skein.close())).resolves.toBeUndefined();
});

test("a call that gives up after a missed probe says that the master may be overloaded", async () => {
  const masters = await startMasters();
  const transport = Object.assign(fetchTransport.bind(null), { aside: fetchTransport });
  const client = createClient({ masters, token: "secret", retryMs: 0, transport });
  await expect(client.version()).rejects.toMatchObject({
    code: "unreachable",
    hint: expect.stringContaining("overloaded or down"),
  });
});
