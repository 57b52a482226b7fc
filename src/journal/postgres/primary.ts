// Connects to the one of a URL's hosts that accepts writes, as libpq does with `target_session_attrs=read-write`.
//
// Hosts are tried in order. A silent one gets a head start instead of a timeout, so a slow primary is still found.
// As in libpq, a refused login ends the search.

import type { CancelTimer, Clock } from "../../lib/clock.ts";
import { dial, type Dialed, type DialOptions } from "./dial.ts";
import { failureKindOf } from "./errors.ts";
import type { Endpoint, PostgresConfig } from "./url.ts";

const headStartMs = 1_000;

export function dialPrimary(
  config: PostgresConfig,
  options: DialOptions,
  clock: Clock,
): Promise<Dialed> {
  const [only, ...others] = config.endpoints;
  if (only && others.length === 0) return dial({ ...config, ...only }, options);
  return new Promise((resolve, reject) => {
    options.signal.throwIfAborted();
    const untried = [...config.endpoints];
    const attempts = new Set<AbortController>();
    const errors: Error[] = [];
    let cancelTimer: CancelTimer | undefined;
    let winner: AbortController | undefined;
    const stop = (): void => {
      untried.length = 0;
      cancelTimer?.();
      for (const attempt of attempts) if (attempt !== winner) attempt.abort();
    };
    const tryNext = (): void => {
      cancelTimer?.();
      const endpoint = untried.shift();
      if (!endpoint) return;
      const attempt = new AbortController();
      attempts.add(attempt);
      cancelTimer = clock.after(headStartMs, tryNext);
      dialWritable({ ...config, ...endpoint }, { ...options, signal: attempt.signal }).then(
        (dialed) => {
          winner ??= attempt;
          resolve(dialed);
          stop();
        },
        (error: Error) => {
          attempt.abort();
          const isRefusal = failureKindOf(error) === "refused";
          if (errors.push(error) < config.endpoints.length && !isRefusal) return tryNext();
          // A replica is expected among the hosts, so the failure of another host says more.
          const outage = errors.find((one) => failureKindOf(one) === "away");
          reject(isRefusal ? error : (outage ?? error));
          stop();
        },
      );
    };
    options.signal.addEventListener("abort", () => {
      reject(new Error("the connection was closed"));
      winner?.abort();
      stop();
    });
    tryNext();
  });
}

async function dialWritable(config: PostgresConfig & Endpoint, options: DialOptions) {
  const dialed = await dial(config, options);
  const select = "select where not current_setting('transaction_read_only')::bool";
  if ((await dialed.client.query(select)).rows.length > 0) return dialed;
  throw Object.assign(new Error("no host accepts writes"), { code: "25006" });
}
