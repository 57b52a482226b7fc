// Logs and counts refused requests (D8). Anybody who reaches the port can cause a refusal, so the log takes
// only a few per minute. The metric counts all of them.

import type { IncomingMessage } from "node:http";
import type { Clock } from "../../lib/clock.ts";
import type { Log } from "../../lib/log.ts";
import type { Problem } from "../../protocol/errors.ts";
import { limits } from "../../protocol/limits.ts";

export interface RefusalLogPorts {
  readonly log: Log;
  readonly metrics: { turnedAway(reason: string): void };
}

export type Refused = Pick<Problem, "code" | "detail" | "instance">;

export class RefusalLog {
  readonly #ports: RefusalLogPorts;
  readonly #clock: Clock;
  /** Each reason has its own budget, so that a port scan does not hide what the holders of tokens tried. */
  readonly #minutes = new Map<string, { readonly until: number; count: number }>();

  constructor(ports: RefusalLogPorts, clock: Clock) {
    this.#ports = ports;
    this.#clock = clock;
  }

  request({ method, url = "", socket }: IncomingMessage, refused: Refused, by?: string): void {
    const path = url.split("?", 1)[0]?.slice(0, 200);
    this.add(refused, { what: `${method} ${path}`, remote: socket.remoteAddress, by });
  }

  add(
    { code, detail, instance: requestId }: Refused,
    from: {
      readonly what: string;
      readonly remote: string | undefined;
      readonly by: string | undefined;
    },
  ): void {
    const { log, metrics } = this.#ports;
    metrics.turnedAway(code);
    const now = this.#clock.now();
    const last = this.#minutes.get(code);
    const minute = last && now < last.until ? last : { until: now + 60_000, count: 0 };
    this.#minutes.set(code, minute);
    if (++minute.count > limits.refusalsLoggedMax) return;
    const omitted = (last?.count ?? 0) - limits.refusalsLoggedMax;
    const fields = { ...from, what: masked(from.what), code, why: masked(detail), requestId };
    log.warn("request rejected", omitted > 0 ? { ...fields, omitted } : fields);
  }
}

/** Hides whatever is as long as a token, because users paste tokens into the wrong place. */
function masked(text: string): string {
  return text.replace(/[\w-]{32,}/g, "…");
}
