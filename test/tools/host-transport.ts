/** A transport whose requests leave from inside a host. A Unix socket carries them across the namespaces. */
import { randomBytes } from "node:crypto";
import { request, type IncomingMessage } from "node:http";
import { join } from "node:path";
import { buffer, text } from "node:stream/consumers";
import type { Transport } from "../../src/client/index.ts";
import { runnableFile } from "../../src/lib/thread.ts";
import { Said } from "../faults/tools.ts";
import type { Machine } from "./machine.ts";

export async function startRelay(on: Machine, home: string, dataDir: string): Promise<Transport> {
  const socketPath = join(home, "..", `${randomBytes(4).toString("hex")}.sock`);
  // A bundle starts several times faster than tsx.
  const relay = runnableFile(new URL("./host-relay.ts", import.meta.url));
  await new Said([socketPath, join(dataDir, "tls.pem")], {}, "ignore", on.enter, [relay]).says(
    /ready/,
  );
  return async ({ method, url, headers, body, signal, silenceMs }) => {
    const named = { ...headers, host: new URL(url).host };
    const call = request({ socketPath, method, path: url, headers: named, signal, agent: false });
    call.setTimeout(silenceMs, () => call.destroy(new Error(`no byte for ${silenceMs} ms`)));
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      call.on("error", reject).on("response", resolve).end(body);
    });
    return {
      status: response.statusCode ?? 0,
      header: (name) => response.headersDistinct[name]?.[0],
      body: response,
      text: () => text(response),
      bytes: () => buffer(response),
    };
  };
}
