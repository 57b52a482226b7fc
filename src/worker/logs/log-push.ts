// Sends one body of log pieces to the masters, without retrying.
//
// It uses separate connections so that task output never delays a result.

import { HttpPool } from "../../lib/http/pool.ts";
import { errorCharsMax, headOf } from "../../lib/http/exchange.ts";
import type { Dialer } from "../../lib/tls/dialer.ts";
import { isSuccess, refusalIn } from "../../protocol/responses.ts";
import { idleMs } from "../../protocol/headers/own-headers.ts";

export type Pushed =
  | { readonly kind: "stored"; readonly afterMs: number }
  /** The master is full or unreachable. Retry the same body later. */
  | { readonly kind: "later"; readonly afterMs: number }
  /** The master will never accept this body. */
  | { readonly kind: "refused"; readonly message: string };

export const pushRetry = { firstMs: 200, maxMs: 5_000 };
const copies = 2;
const answerMs = 5_000;

export class LogPush implements AsyncDisposable {
  readonly #token: () => string | undefined;
  readonly #http: HttpPool;

  constructor(token: () => string | undefined, dialer: Dialer) {
    this.#http = new HttpPool(dialer, { connectionsMax: 1, idleMs });
    this.#token = token;
  }

  async push(url: string, body: Uint8Array): Promise<Pushed> {
    const token = this.#token();
    try {
      const response = await this.#http.request({
        origin: url,
        path: "/v1/worker-logs",
        method: "POST",
        headers: {
          "content-type": "application/octet-stream",
          ...(token === undefined ? {} : { authorization: `Bearer ${token}` }),
        },
        body,
        signal: AbortSignal.timeout(answerMs),
        // The retries at a slow master then share one connection.
        fresh: true,
      });
      const [head, text] = [headOf(response), await response.body.excerpt(errorCharsMax)];
      if (isSuccess(head)) return { kind: "stored", afterMs: afterMsOf(text) };
      const { message, hint, details } = refusalIn(head, text);
      if ([400, 413, 422].includes(head.status))
        return { kind: "refused", message: `${message} ${hint}` };
      return { kind: "later", afterMs: (details.retryAfter ?? 0) * 1_000 };
    } catch {
      // The master is down or too slow, or a router has responded in its place. The caller retries here or with another master.
      return { kind: "later", afterMs: 0 };
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#http.destroy();
  }
}

function afterMsOf(text: string): number {
  try {
    const answer: unknown = JSON.parse(text);
    const isObject = typeof answer === "object" && answer !== null;
    return isObject && "afterMs" in answer ? Number(answer.afterMs) || 0 : 0;
  } catch {
    return 0;
  }
}

/** Tries to store two copies of a body, preferably on the leader, which comes first in `all`, and on one standby. */
export async function pushCopies(
  sender: Pick<LogPush, "push">,
  all: readonly string[],
  workerId: string,
  body: Uint8Array,
) {
  const [leader, ...standbys] = all;
  const first = standbys.length === 0 ? 0 : spread(workerId) % standbys.length;
  const others = [...standbys.slice(first), ...standbys.slice(0, first)];
  const masters = leader === undefined ? others : [leader, ...others];
  let stored = 0;
  let afterMs = 0;
  let refused: string | undefined;
  const take = (pushed: Pushed) => {
    if (pushed.kind === "refused") refused = pushed.message;
    else afterMs = Math.max(afterMs, pushed.afterMs);
    if (pushed.kind === "stored") stored++;
  };
  for (let from = 0; stored < copies && from < masters.length;) {
    const some = masters.slice(from, from + copies - stored);
    from += some.length;
    for (const pushed of await Promise.all(some.map((url) => sender.push(url, body)))) take(pushed);
  }
  return { stored, afterMs, refused };
}

/** A number that differs between workers, so that they do not all choose the same standby. */
function spread(id: string): number {
  let sum = 7;
  for (let i = 0; i < id.length; i++) sum = (sum * 31 + id.charCodeAt(i)) % 9_973;
  return sum;
}
