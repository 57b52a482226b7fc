// Connects to an existing cluster, or starts a private laptop cluster if no address is given.

import { resolve } from "node:path";
import { createClient } from "../client/client.ts";
import { nodeTransport } from "../link/node-transport.ts";
import { checkCall } from "../options/checker/check-call.ts";
import { booleans, names, type Names } from "../options/checker/signature.ts";
import { skeinCurrent, skeinSlot, type SlotMark } from "../protocol/data/slot-mark.ts";
import type { Transport } from "../client/index.ts";
import { ProbeMissed } from "../client/liveness.ts";
import { isSilence } from "../client/transport.ts";
import { SubmitGroups } from "../client/submit-groups.ts";
import { parseToken } from "../protocol/access/token.ts";
import { invalid, SkeinError } from "../protocol/errors.ts";
import { withoutTaskToken } from "./command-task-token.ts";
import { startLaptop, type Laptop } from "./laptop.ts";
import { locateCluster } from "./locate-cluster.ts";
import { defaultDataDir, dialerFor, type Environment, type Located } from "./locate.ts";
import { RequestMultiplexer } from "./multiplexing/multiplexer.ts";
import { checkOwnCluster, mayLoseWork } from "./own-cluster.ts";
import { Skein } from "./skein.ts";

/** The options of `connect`. */
export interface ConnectOptions {
  /**
   * The name of a cluster from `skein join`, or comma-separated master addresses: "a,b:7422". An address
   * without a scheme means https and port 7420. Defaults to `$SKEIN_URL`.
   */
  readonly url?: string | undefined;
  /** Defaults to `$SKEIN_TOKEN`, then to a joined cluster's token, then to the file `token` in the data directory. */
  readonly token?: string | undefined;
  /** The directory with the token file (default: `$SKEIN_DATA`), or in which a laptop cluster keeps its data. */
  readonly dataDir?: string | undefined;
  /**
   * Whether to start a laptop cluster if there is no address. With `false`, `connect` throws instead. By default it
   * also throws if the settings suggest another cluster, as `NODE_ENV=production` or a token does.
   */
  readonly temporary?: boolean | undefined;
  /** The number of workers in a laptop cluster. Defaults to 1. */
  readonly workers?: number | undefined;
  /** The number of masters in a laptop cluster. Defaults to 1. */
  readonly masters?: number | undefined;
  /** How long each call keeps retrying, in milliseconds. Defaults to 30,000, and to 5,000 for `connect`. */
  readonly retryMs?: number | undefined;
  /** Aborts connecting. */
  readonly signal?: AbortSignal | undefined;
}

const connectNames = {
  ...names("url", "token", "dataDir", "workers", "masters", "retryMs", "signal"),
  ...booleans("temporary"),
} satisfies Names<ConnectOptions>;

const connectMs = 5_000;
const slowMsDefault = 30_000;

/**
 * Connects to a cluster. Without an address, it starts a local cluster of child processes, which stops on
 * `close` or at the end of `await using`. Inside a task or a service, it returns `ctx.skein`. Elsewhere in an app, it
 * returns a connection that can enqueue and manage named jobs.
 *
 * @example
 * await using skein = await connect();
 * const squares = await (await skein.map(square, [1, 2, 3])).results();
 * @throws SkeinError `inside_task`, `invalid`, `other_cluster`, `unauthorized`, `unreachable`
 */
export async function connect(options: ConnectOptions = {}): Promise<Skein> {
  checkCall("connect", [connectNames], arguments);
  const slot = skeinSlot<Skein>();
  if (slot?.isApp && !namesOtherCluster(slot, options)) return connectInApp(slot, options);
  const { dataDir, signal, retryMs } = options;
  // A program that runs without SKEIN_SLOT is meant to behave as it does outside a task.
  const env = process.env["SKEIN_SLOT"] ? process.env : withoutTaskToken(process.env);
  // An empty option is rejected, because it is unclear whether the program wants to fall back to SKEIN_URL.
  const hasAddress = /[^\s,]/.test(options.url ?? env["SKEIN_URL"] ?? "");
  if (!hasAddress) await allowOwnCluster(options, env);
  const laptop = hasAddress
    ? undefined
    : await startLaptop({ dataDir, signal, workers: options.workers, masters: options.masters });
  const firstMs = retryMs ?? connectMs;
  const cluster: Located = laptop
    ? {
        masters: laptop.urls,
        token: laptop.token,
        dialer: dialerFor(laptop.token, dataDir ?? defaultDataDir()),
      }
    : await reached(await locate(options, env), firstMs, options);
  const { transport, close } = nodeTransport(cluster.dialer);
  const closeAll = async () => {
    close();
    await laptop?.close();
  };
  try {
    const client = createClient({
      masters: cluster.masters,
      token: cluster.token,
      transport: laptop ? guarded(transport, laptop) : transport,
      retryMs,
      SubmitGroups,
    });
    // Report a wrong address or token now rather than at the first submit.
    await client.version({ signal, retryMs: firstMs }).catch((error: unknown) => {
      const mayPass =
        error instanceof SkeinError &&
        (error.details.waits || isSilence(error.cause) || error.cause instanceof ProbeMissed);
      if (mayPass) return client.version({ signal });
      throw error;
    });
    // Learn the other masters now, in case the named one dies. Ignore failure.
    const known = laptop ? undefined : await client.masters({ signal, retryMs: 0 }).catch(() => {});
    if (known) cluster.remember?.(known.items.map(({ address }) => address));
    new RequestMultiplexer().add({ client });
    return new Skein(client, closeAll, {
      isForProgram: true,
      isOwnCluster: laptop !== undefined,
      mayLoseWork: laptop !== undefined && mayLoseWork(options),
    });
  } catch (error) {
    await closeAll();
    throw error;
  }
}

/** `runTask` also sets the mark of an app, but has no `producer`. It must never reach a real cluster. */
function namesOtherCluster({ producer }: SlotMark<Skein>, { url, token }: ConnectOptions): boolean {
  return Boolean(producer && token && url && url !== process.env["SKEIN_URL"]);
}

/** A bundle has another `connect` (in-task.ts), but an app imports this one. */
function connectInApp(slot: SlotMark<Skein>, { url, token }: ConnectOptions): Promise<Skein> {
  if (slot.connect && !slot.loading) return slot.connect({ url, token, [skeinCurrent]: true });
  throw new SkeinError("inside_task", "connect() was called while a worker was loading the app.", {
    hint: "Call it in a task's setup or run. To enqueue while the app loads, use createProducer.",
  });
}

/** @throws SkeinError if no laptop cluster must be started */
function allowOwnCluster(options: ConnectOptions, env: Environment): Promise<void> {
  if (process.env["SKEIN_SLOT"]) {
    // Only commands get here, because a function's bundle has a different `connect` (see in-task.ts).
    const message = "connect() would start a cluster inside a task.";
    throw new SkeinError("inside_task", message, { hint: "Set SKEIN_URL for the command." });
  }
  return checkOwnCluster(options, env);
}

function locate({ url, token, dataDir }: ConnectOptions, env: Environment): Promise<Located> {
  // An empty token probably comes from an unset variable. It is rejected, because the default token may have more rights.
  if (token?.trim() === "")
    throw invalid(
      "The token option is empty.",
      "Pass a token, or omit the option to use the default.",
    );
  // The certificate is read for later connections too, when the program may have changed its directory.
  return locateCluster({ url, token, dataDir: resolve(dataDir ?? defaultDataDir()) }, env);
}

async function reached(
  cluster: Located,
  retryMs: number,
  options: ConnectOptions,
): Promise<Located> {
  const { signal, retryMs: slowMs = slowMsDefault } = options;
  if (!parseToken(cluster.token)) return cluster;
  const { reach } = await import("./reach.ts");
  return {
    ...cluster,
    masters: await reach(cluster, { retryMs, slowMs, signal, env: process.env }),
  };
}

/** A laptop cluster never comes back after it exits, so calls then fail without retrying. */
function guarded(transport: Transport, laptop: Laptop): Transport {
  return async (request) => {
    try {
      return await transport(request);
    } catch (cause) {
      const why = laptop.ended();
      if (why === undefined) throw cause;
      throw new SkeinError("unreachable", `The laptop cluster exited: ${why}`, {
        cause,
        closed: true,
      });
    }
  };
}
