// Connects to an existing cluster, or starts a private laptop cluster if no address is given.

import { createClient, type Transport } from "../client/index.ts";
import { SkeinError } from "../protocol/errors.ts";
import { startLaptop, type Laptop } from "./laptop.ts";
import { findToken, parseMasters } from "./locate.ts";
import { openNodeTransport } from "./node-transport.ts";
import { Skein } from "./skein.ts";

export interface ConnectOptions {
  /** Comma-separated master addresses: "http://a:7420,http://b:7420". Defaults to `$SKEIN_URL`. */
  readonly url?: string | undefined;
  /** Defaults to `$SKEIN_TOKEN`, then to the file `token` in the data directory. */
  readonly token?: string | undefined;
  /** The directory with the token file (default: `$SKEIN_DATA`), or in which a laptop cluster keeps its data. */
  readonly dataDir?: string | undefined;
  /** The number of workers in a laptop cluster. Defaults to 1. */
  readonly workers?: number | undefined;
  /** The number of masters in a laptop cluster. Defaults to 1. */
  readonly masters?: number | undefined;
  /** How long each call keeps retrying, in milliseconds. Defaults to 30,000. */
  readonly retryMs?: number | undefined;
  /** Aborts connecting. */
  readonly signal?: AbortSignal | undefined;
}

const connectMs = 5_000;

/**
 * Connects to a cluster. Without an address, it starts a local cluster of child processes, which stops on
 * `close` or at the end of `await using`.
 *
 * @example
 * await using skein = await connect();
 * const squares = await (await skein.map(square, [1, 2, 3])).results();
 * @throws SkeinError `inside_task`, `unauthorized`, `unreachable`
 */
export async function connect(options: ConnectOptions = {}): Promise<Skein> {
  const { dataDir, signal, retryMs } = options;
  const masters = parseMasters(options.url ?? process.env["SKEIN_URL"] ?? "");
  if (masters.length === 0 && process.env["SKEIN_SLOT"]) {
    // Only commands get here, because a function's bundle has a different `connect` (see in-task.ts).
    const message = "connect() would start a cluster inside a task.";
    throw new SkeinError("inside_task", message, { hint: "Set SKEIN_URL for the command." });
  }
  const laptop =
    masters.length === 0
      ? await startLaptop({ dataDir, signal, workers: options.workers, masters: options.masters })
      : undefined;
  const { transport, close } = await openNodeTransport();
  const closeAll = async () => {
    await close();
    await laptop?.close();
  };
  try {
    const client = createClient({
      masters: laptop?.urls ?? masters,
      token: laptop?.token ?? (await findToken(options)),
      transport: laptop ? guarded(transport, laptop) : transport,
      retryMs,
    });
    // Report a wrong address or token now rather than at the first submit.
    await client.version({ signal, retryMs: Math.min(retryMs ?? connectMs, connectMs) });
    // Learn the other masters now, in case the named one dies. Ignore failure.
    if (!laptop) await client.masters({ signal, retryMs: 0 }).catch(() => {});
    return new Skein(client, closeAll);
  } catch (error) {
    await closeAll();
    throw error;
  }
}

/** A laptop cluster never comes back after it exits, so calls then fail without retrying. */
function guarded(transport: Transport, laptop: Laptop): Transport {
  return async (request) => {
    try {
      return await transport(request);
    } catch (cause) {
      const why = laptop.ended();
      if (why === undefined) throw cause;
      throw new SkeinError("unreachable", `The laptop cluster has ended: ${why}`, { cause });
    }
  };
}
