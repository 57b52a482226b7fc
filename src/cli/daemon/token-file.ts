// Stops a worker or a gateway whose token has been replaced in its file, so that its supervisor restarts it with the
// new one. After `--new-key` it would otherwise retry the old token forever, while its probes pass.
//
// A change of the file is not enough. It reaches all containers at the same moment, and stopping them together would
// interrupt work that the old token can still do. So the masters must also refuse that token.

import { createClient } from "../../client/client.ts";
import { readSavedText } from "../../lib/files/saved-text.ts";
import type { Log } from "../../lib/log.ts";
import type { Dialer } from "../../lib/tls/dialer.ts";
import { httpTransportBy } from "../../link/http-transport.ts";
import { SkeinError } from "../../protocol/errors.ts";
import { isRereadable } from "./variables.ts";

export interface TokenFileOptions {
  readonly masters: readonly string[];
  readonly token: string;
  readonly dialer: Dialer;
  /** The file that `token` was read from. */
  readonly file: string | undefined;
  readonly log: Log;
  readonly intervalMs?: number;
}

export interface TokenFileWatch extends Disposable {
  /** Whether the watch has stopped the process, which must then exit with a failure. */
  readonly hasStopped: boolean;
}

const intervalMsDefault = 10_000;

/** Does nothing if the token did not come from a file. */
export function watchTokenFile(options: TokenFileOptions, stop: () => unknown): TokenFileWatch {
  const { token, file, log, intervalMs = intervalMsDefault } = options;
  const closing = new AbortController();
  const watch = { hasStopped: false, [Symbol.dispose]: () => closing.abort() };
  const poll = async () => {
    const isReplaced = (tokenIn(file) ?? token) !== token;
    const isOutdated = isReplaced && (await isRefused(options, closing.signal));
    if (closing.signal.aborted) return;
    if (!isOutdated) return pollLater();
    log.error("the cluster refuses this token; exiting to restart with the new one", { file });
    watch.hasStopped = true;
    stop();
  };
  const pollLater = () => void setTimeout(() => void poll(), intervalMs).unref();
  if (file !== undefined) pollLater();
  return watch;
}

function tokenIn(file: string | undefined): string | undefined {
  try {
    return (file && isRereadable(file) && readSavedText(file).trim()) || undefined;
  } catch {
    return undefined; // The file is being replaced.
  }
}

/** Whether a master refuses the token, and none accepts it. */
async function isRefused({ masters, token, dialer }: TokenFileOptions, signal: AbortSignal) {
  const transport = httpTransportBy(dialer);
  const results = await Promise.allSettled(
    masters.map(async (url) =>
      createClient({ masters: [url], token, transport }).whoami({ retryMs: 0, signal }),
    ),
  );
  const errors = results.flatMap((one): unknown[] =>
    one.status === "rejected" ? [one.reason] : [],
  );
  return errors.length === results.length && errors.some(isRefusal);
}

function isRefusal(error: unknown): boolean {
  return error instanceof SkeinError && ["unauthorized", "other_cluster"].includes(error.code);
}
