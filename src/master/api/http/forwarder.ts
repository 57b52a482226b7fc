// A standby passes the requests of its proxy port on to the leader, because platforms cannot route by /leaderz.
//
// - Reads go there too. A client with one address expects to read its own writes, and only the master that made a
//   login code knows it.
// - A request is forwarded once (D14). The second master never passes it on.
// - It keeps its own credentials, and gets none of this master's.
// - Nothing is buffered, so nothing can be sent again. The client retries, as it does without a proxy.
// - On the public port, masters may be unable to reach each other. So a standby there waits for nothing, and refuses
//   unless it has a connection to the leader (D21).

import { createHmac } from "node:crypto";
import type { IncomingMessage, ServerResponse } from "node:http";
import { pipeline } from "node:stream";
import { delay } from "../../../lib/abort.ts";
import { onInterval } from "../../../lib/deadline.ts";
import { HttpPool } from "../../../lib/http/pool.ts";
import { endToEnd } from "../../../lib/http/request.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { limits } from "../../../protocol/limits.ts";
import { idleMs } from "../../../protocol/headers/own-headers.ts";
import { freshLeader, holdsLease } from "../../masters/leading/known-leader.ts";
import { isLinked } from "../../masters/peers/addresses.ts";
import type { Master } from "../../wiring/parts.ts";
import { closeAfter } from "./lingering-close.ts";
import { isEqual } from "./login.ts";
import { notLeading, reachableLeader, refuseAsStandby, resendHeaders } from "./not-leading.ts";
import { sendRawProblem } from "./problems.ts";
import { isProxied, isPublic, markProxied, portOf } from "./proxied.ts";
import { UploadBody } from "./upload-body.ts";

const forwardedHeader = "skein-forwarded";
const portHeader = "skein-forwarded-port";
/** The leader's port must keep room for its workers. */
const openMax = 1_024;
const electionMs = 5_000;
const pollMs = 20;
/** A master that has handed over gets at least this long to finish its responses. */
const deposedMs = 1_000;

export class Forwarder {
  readonly #master: Master;
  readonly #newId: () => string;
  /** Shows that a master has forwarded a request. A web page could otherwise evade the check of Host. */
  readonly #proof: string;
  readonly #pool: HttpPool;
  #open = 0;

  constructor(master: Master, newId: () => string) {
    this.#master = master;
    this.#newId = newId;
    this.#pool = new HttpPool(master.dialer, { idleMs });
    this.#proof = createHmac("sha256", master.token).update(forwardedHeader).digest("base64url");
  }

  /** Applies to a request that another master has forwarded the rules of the port at which it entered the cluster. */
  recognize(request: IncomingMessage): void {
    if (!this.#wasForwarded(request)) return;
    markProxied(request, request.headers[portHeader] === "public" ? "public" : "proxy");
  }

  isForLeader(request: IncomingMessage): boolean {
    if (!isProxied(request) || !request.url?.startsWith("/v1/")) return false;
    if (isPublic(request)) return !holdsLease(this.#master);
    return this.mayForward(request);
  }

  mayForward(request: IncomingMessage): boolean {
    return !this.#master.loop.leads && !this.#wasForwarded(request);
  }

  /** Calls `answerHere` if no other master leads. */
  forward(response: ServerResponse, answerHere: () => void): void {
    if (isPublic(response.req)) return this.#forwardOrRefuse(response);
    this.#leader()
      .then(async (leader) => {
        if (response.destroyed) return;
        if (leader === undefined) answerHere();
        else await this.#send(response, leader);
      })
      .catch((error: Error) => this.#fail(response, error));
  }

  #forwardOrRefuse(response: ServerResponse): void {
    if (this.#wasForwarded(response.req)) {
      closeAfter(response);
      return sendRawProblem(response, notLeading(this.#master), this.#newId());
    }
    const leader = reachableLeader(this.#master);
    if (leader !== undefined) {
      this.#send(response, leader).catch((error: Error) => this.#fail(response, error));
      return;
    }
    closeAfter(response.setHeaders(resendHeaders));
    sendRawProblem(response, refuseAsStandby(this.#master), this.#newId());
  }

  #wasForwarded({ headers }: IncomingMessage): boolean {
    const proof = headers[forwardedHeader];
    return typeof proof === "string" && isEqual(proof, this.#proof);
  }

  /** Waits for an election, unless the journal is unreachable and no election can take place. */
  async #leader(): Promise<string | undefined> {
    const master = this.#master;
    for (const until = master.clock.now() + electionMs; ; await delay(pollMs)) {
      const address = freshLeader(master)?.addresses[0];
      if (address !== undefined) {
        if (!master.presence || isLinked(master)) return master.nearest(address);
        if (master.presence.isApart) throw new Error("there is no connection to it");
      }
      if (!master.loop.holdsRequests) return undefined;
      const isCutOff = master.leadership.newsAgeMs() > limits.leaseMs;
      if (master.loop.leads || isCutOff || master.clock.now() > until) return undefined;
    }
  }

  async #send(response: ServerResponse, origin: string): Promise<void> {
    const { method = "GET", url: path = "", headers: given } = response.req;
    const isStream = /(\/tasks\/.+\/stream|:follow)(\?|$)/.test(path);
    const most = isStream ? limits.forwardedStreamsMax : openMax;
    if (this.#open >= most) return this.#refuse(response, most);
    const headers = {
      ...endToEnd(given),
      [forwardedHeader]: this.#proof,
      [portHeader]: portOf(response.req),
    };
    const onward = new AbortController();
    const { signal } = onward;
    using upload = new UploadBody(response, { receivedBytes: 0 }, this.#master.clock);
    const body = upload.size || given["transfer-encoding"] ? upload : undefined;
    const unwatch = this.#whenDeposed(() => onward.abort(new Error("the leader changed")));
    this.#open++;
    response.once("close", () => {
      this.#open--;
      unwatch();
      if (!response.writableFinished) onward.abort();
    });
    const answer = await this.#pool.request({ origin, method, path, headers, body, signal });
    if (!response.req.complete) closeAfter(response);
    response.writeHead(answer.statusCode, endToEnd(answer.headers)).flushHeaders();
    // If the leader's response breaks off, this response is aborted too, so that its reader notices.
    pipeline(answer.body.stream(), response, () => {});
  }

  /** A machine can vanish without closing its connections, and a stream from it would then hang. */
  #whenDeposed(cut: () => void): () => void {
    const termNow = () => this.#master.loop.peek(({ term }) => term);
    const first = termNow();
    let seen = first;
    return onInterval(this.#master.clock, deposedMs, () => {
      if (seen !== first) cut();
      seen = termNow();
    });
  }

  /** The code makes a client try another master. */
  #refuse(response: ServerResponse, most: number): void {
    const message = `This master is a standby, and is already forwarding its limit of ${most} requests to the leader.`;
    const hint = "Nothing was changed. Retry later, or connect to another master.";
    closeAfter(response);
    sendRawProblem(response, new SkeinError("unreachable", message, { hint }), this.#newId());
  }

  #fail(response: ServerResponse, cause: Error): void {
    if (response.headersSent) return;
    const message = `This master is a standby, and the leader did not respond to the forwarded request: ${cause.message}.`;
    const hint =
      "Retry the request with the same key, because the change may already have been applied.";
    closeAfter(response);
    sendRawProblem(response, new SkeinError("unreachable", message, { hint }), this.#newId());
  }
}
