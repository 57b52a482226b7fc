import { hash as hashOf } from "node:crypto";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer } from "node:http";
import { connect, type AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { silentLog as log } from "../../../lib/log.ts";
import { Dialer } from "../../../lib/tls/dialer.ts";
import { openPayloadStore } from "../../../payloads/payload-store.ts";
import { masterHeaders, problemText } from "../../../protocol/responses.fixture.ts";
import { PayloadPull } from "./payload-pull.ts";

const texts = new Map(Array.from({ length: 20 }, (_, n) => [hashOf("sha256", `${n}`), `${n}`]));
const first = hashOf("sha256", "0");

/** Both masters are one local server. Connections to "silent" open only after `wake`, and never time out. */
async function pullFrom(...names: readonly ("silent" | "alive")[]) {
  const server = createServer(({ url = "" }, response) => {
    const text = texts.get(url.slice(-64));
    response.writeHead(text ? 200 : 404, masterHeaders).end(text ?? problemText("not_found"));
  }).listen(0, "127.0.0.1");
  await once(server, "listening");
  const woken = once(server, "wake");
  const dialer = new Dialer();
  dialer.dial = async ({ hostname }) => {
    if (hostname.startsWith("silent")) await woken;
    return connect((server.address() as AddressInfo).port, "127.0.0.1");
  };
  const dir = mkdtempSync(join(tmpdir(), "skein-pull-"));
  const others = () => names.map((name) => `http://${name}.invalid`);
  const payloads = await openPayloadStore({ dir });
  const pull = new PayloadPull({ payloads, token: "token", dialer, log, others });
  onTestFinished(() => {
    pull.stop();
    server.close().closeAllConnections();
    rmSync(dir, { recursive: true, maxRetries: 5 });
  });
  return { pull, wake: () => server.emit("wake") };
}

test("a silent master holds up no copy that another master can supply", async () => {
  const { pull } = await pullFrom("silent", "alive");
  expect(await pull.pullNamed(texts.keys())).toBe(0);
});

test("a reader waits for a slow master that has the only copy, and an uploader does not", async () => {
  const { pull, wake } = await pullFrom("silent");
  const reading = pull.pull(first);
  expect(await pull.pull(first, { silenceMsMax: 0 })).toBe(false);
  wake();
  expect(await reading).toBe(true);
});
