// Aborts the open streams, long polls and uploads of a token, task token or browser session when it becomes invalid,
// for example by a revocation, an expiry or the end of an attempt (D9). The client then retries, and the auth check
// reports the reason. Requests with the cluster's own token are not tracked.

import type { ServerResponse } from "node:http";
import { isSessionEnded } from "../../../core/tokens/session-table.ts";
import { checkToken } from "../../../core/tokens/token-table.ts";
import type { State } from "../../../core/state.ts";
import { isAway } from "../../../core/workers/worker.ts";
import type { Clock } from "../../../lib/clock.ts";
import { onInterval } from "../../../lib/deadline.ts";
import type { Bearer } from "../../access/bearer.ts";
import type { DerivedTokens } from "../../access/derived-tokens.ts";
import type { TaskTokens } from "../../access/task-tokens.ts";
import type { Master } from "../../wiring/parts.ts";
import { isProxied } from "./proxied.ts";

/** No journal entry records an expiry, so expiry dates and task tokens are polled at this interval. */
export const checkMs = 250;

/** A response over HTTP, or the function that cuts one on a link. */
type Open = ServerResponse | (() => void);

export class TokenRequests {
  readonly #master: Pick<Master, "loop" | "hub">;
  readonly #clock: Clock;
  readonly #taskTokens: TaskTokens;
  readonly #derived: DerivedTokens;
  readonly #open = new Map<Open, Bearer>();
  #stops: (() => void)[] = [];

  constructor(
    master: Pick<Master, "loop" | "hub">,
    clock: Clock,
    taskTokens: TaskTokens,
    derived: DerivedTokens,
  ) {
    this.#master = master;
    this.#clock = clock;
    this.#taskTokens = taskTokens;
    this.#derived = derived;
  }

  add(bearer: Bearer, response: ServerResponse): void {
    this.#open.set(response, bearer);
    response.on("close", () => this.#open.delete(response));
    this.#start();
  }

  /** Calls `end` when the bearer is no longer valid. Returns a function that stops watching. */
  watch(bearer: Bearer, end: () => void): () => void {
    this.#open.set(end, bearer);
    this.#start();
    return () => void this.#open.delete(end);
  }

  #start(): void {
    if (this.#stops.length > 0) return;
    const { loop, hub } = this.#master;
    const cutNow = () => cut(loop.peek((state) => this.#invalid(state)));
    const unwatch = hub.watch({
      onBatch(effects) {
        if (effects.some(({ kind }) => kind === "tokensEnded")) cutNow();
      },
      onMissed: cutNow,
    });
    this.#stops = [unwatch, onInterval(this.#clock, checkMs, () => this.#check())];
  }

  /** Exempts a request that may revoke its own token, so that it still gets its response. */
  spare(response: ServerResponse): void {
    this.#open.delete(response);
  }

  stop(): void {
    for (const stop of this.#stops.splice(0)) stop();
  }

  #check(): void {
    // A response that waits behind another one on its connection gets no close event.
    for (const response of this.#open.keys()) {
      if (typeof response !== "function" && !response.req.socket?.writable)
        this.#open.delete(response);
    }
    if (this.#open.size === 0) this.stop();
    else this.#master.loop.readDecided((state) => this.#invalid(state), cut);
  }

  #invalid(state: State): Open[] {
    const wall = this.#clock.wall();
    const invalid = [...this.#open].filter(([, bearer]) => {
      const { hash = "", taskToken, isAborted, appWorker, session } = bearer;
      if (session && (session.untilWall <= wall || isSessionEnded(state.endedSessions, session)))
        return true;
      if (taskToken) return !this.#taskTokens.isValid(state, taskToken, isAborted);
      if (appWorker === undefined) {
        // The cluster's own token, on behalf of a browser or a mounted dashboard.
        if (hash === "") return false;
        const token = state.tokens.get(hash);
        return token ? checkToken(token, wall) : !this.#derived.isPending(state, hash, wall);
      }
      const worker = state.workers.get(appWorker);
      return !worker || isAway(worker);
    });
    return invalid.map(([response]) => response);
  }
}

function cut(all: readonly Open[]): void {
  for (const open of all) {
    if (typeof open === "function") open();
    else if (!open.writableFinished) cutResponse(open);
  }
}

/**
 * A router avoids a server that closes a connection without responding, as nginx does for 10 s. So it gets the status
 * that it would have given the client. That goes directly to the socket, because the handler still owns the response.
 */
function cutResponse(response: ServerResponse): void {
  const { socket, headersSent, req } = response;
  if (socket?.writable && !headersSent && isProxied(req))
    socket.write("HTTP/1.1 502 Bad Gateway\r\nconnection: close\r\ncontent-length: 0\r\n\r\n");
  response.destroy();
}
