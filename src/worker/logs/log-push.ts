// Sends one body of log pieces to one master, without retrying.
//
// It uses separate connections so that task output never delays a result.

import type { Dialer } from "../../lib/tls/dialer.ts";
import { HttpPool } from "../sessions/http-pool.ts";

export type Pushed =
  | { readonly kind: "stored"; readonly afterMs: number }
  /** The master is full or unreachable. Retry the same body later. */
  | { readonly kind: "later"; readonly afterMs: number }
  /** The master will never accept this body. */
  | { readonly kind: "refused"; readonly message: string };

const answerMs = 5_000;
/** The retry delay for an older master that does not have this route. */
const unknownMs = 60_000;

export class LogPush implements AsyncDisposable {
  readonly #token: string | undefined;
  readonly #http: HttpPool;

  constructor(token: string | undefined, dialer: Dialer) {
    this.#http = new HttpPool(dialer, { connections: 1, silenceMs: answerMs });
    this.#token = token;
  }

  async push(url: string, body: Uint8Array): Promise<Pushed> {
    try {
      const {
        statusCode,
        headers,
        body: answer,
      } = await this.#http.request({
        origin: url,
        path: "/v1/worker-logs",
        method: "POST",
        headers: {
          "content-type": "application/octet-stream",
          ...(this.#token === undefined ? {} : { authorization: `Bearer ${this.#token}` }),
        },
        body,
        signal: AbortSignal.timeout(answerMs),
      });
      const text = (await answer.text()).slice(0, 500);
      if (statusCode < 300) return { kind: "stored", afterMs: afterMsOf(text) };
      const seconds = Number(headers["retry-after"] ?? 0);
      if (statusCode === 404) return { kind: "later", afterMs: unknownMs };
      if (statusCode === 413 || statusCode === 422 || statusCode === 400) {
        return { kind: "refused", message: text };
      }
      return { kind: "later", afterMs: seconds * 1_000 };
    } catch {
      // The master is down or too slow. The caller retries here or with another master.
      return { kind: "later", afterMs: 0 };
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#http.destroy();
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
