// Read consistency at any master (L5). Headers show how fresh a response is, and a client can ask for more.
//
//     Skein-Term, Skein-Index   the last term and batch that this master has applied
//     Skein-Age-Ms              how stale its state may be; on a leader, the time since its last append
//     Skein-Position            the full position of that batch
//     Skein-Election            the journal's id, and the time of that batch's election
//     Skein-Version             this master's version, by which a client knows that it is supported
//     ?atLeast=INDEX            wait until that batch is applied here, so a client reads its own writes
//     ?strong=true              only the leader responds, after the journal confirms that it still leads
//     ?at=MOMENT                a historical state; a route that has none refuses, and never ignores it (X9)
//
// `ReadGate` decides when a read may proceed. This file maps that to HTTP.

import type { FastifyReply, FastifyRequest } from "fastify";
import { containsPosition, positionOf } from "../../../core/masters/elections.ts";
import { present } from "../../../core/invariants.ts";
import type { Answer } from "../../../core/refusal.ts";
import type { State } from "../../../core/state.ts";
import type { Clock } from "../../../lib/clock.ts";
import { awaitsRepair } from "../../../protocol/masters/archive-gaps.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { limits } from "../../../protocol/limits.ts";
import {
  electionHeader,
  parsePositionText,
  parseWitnessText,
  positionHeader,
  positionText,
  seenHeader,
  versionHeader,
  witnessHeader,
} from "../../../protocol/headers/own-headers.ts";
import { atHeader, isPointInTimeRoute, parseWhen } from "../../../protocol/point-in-time/as-of.ts";
import type { MomentRoute, When } from "../../../protocol/point-in-time/as-of.ts";
import { pointInTimeQuery } from "../../../protocol/point-in-time/when-field.ts";
import type { ReadQuery, RouteName } from "../../../protocol/routes.ts";
import { bearerOf } from "../../access/bearer.ts";
import type { Master } from "../../wiring/parts.ts";
import { requireLead } from "./final-answers.ts";
import { preferredWaitMs } from "./get-response.ts";
import { notLeading } from "./not-leading.ts";
import type { BareRequest } from "./problems.ts";
import { schemaError } from "./validation.ts";
import { headTerm } from "../../deciding/loop/journal-ports.ts";
import { toError } from "../../deciding/loop/propose.ts";
import { ReadGate, type NotReady } from "../../deciding/loop/read-gate.ts";

const archivePaths = /^\/v1\/(jobs|tasks|events)\b|\/attempts$|:activity$/;

export class Reads {
  readonly #master: Master;
  readonly #gate: ReadGate;

  constructor(master: Master, clock: Clock) {
    this.#master = master;
    const { loop, journal } = master;
    this.#gate = new ReadGate({
      clock,
      loop,
      headTerm: (done) => headTerm(journal, done),
    });
  }

  headers(): Record<string, string> {
    const { loop, leadership, journal, version } = this.#master;
    const age = leadership.newsAgeMs();
    const index = loop.durableIndex;
    const headers: Record<string, string> = {};
    loop.peek((state) => {
      const position = positionOf(state);
      if (position) {
        const { term, incarnation, electedWall = "" } = position;
        headers[positionHeader] = positionText({ term, incarnation, index });
        headers[electionHeader] = `${journal.journalId}.${electedWall}`;
      }
      headers["skein-term"] = String(state.term);
    });
    headers["skein-index"] = String(index);
    headers["skein-age-ms"] = String(age);
    headers[versionHeader] = version;
    return headers;
  }

  /** A standby whose archive awaits a repair would omit jobs, so it redirects. @throws SkeinError `not_leading` */
  checkArchive(path: string): void {
    const { loop, repair } = this.#master;
    if (loop.leads || !awaitsRepair(repair.gaps)) return;
    if (archivePaths.test(path)) throw notLeading(this.#master);
  }

  /** Waits until the state is as fresh as requested. @throws SkeinError `stalled`, `not_leading` */
  ready(wish: ReadQuery): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#gate.ready(wish, (not) => (not ? reject(this.#errorOf(not)) : resolve()));
    });
  }

  /**
   * Refuses a client that has seen a batch that this journal does not contain. An older copy was restored in
   * that case, so the request could be misinterpreted. Returns a promise only if the batch is not found at once.
   * `bytes` is the size of the buffered body, which counts while the request waits for an election.
   *
   * @throws SkeinError `older_copy`, `stalled`, `not_leading`
   */
  checkSeen(request: BareRequest, bytes: number) {
    const { method, headers } = request;
    const seen = parsePositionText(headers[seenHeader]);
    if (!seen) return undefined;
    const { loop, leadership } = this.#master;
    const isHere = () => loop.peek((state) => containsPosition(state, seen));
    if (isHere()) return undefined;
    const check = () => this.#check(seen.index, isHere, () => this.#recordLoss(request));
    const isElecting =
      leadership.leaderElsewhere() === undefined && leadership.newsAgeMs() <= limits.leaseMs;
    if (method === "GET" || method === "HEAD" || !isElecting) return check();
    // A standby may lack the last batch of a leader that has just died. A change still waits for the election (L9),
    // unless this master is cut off from the journal, and so would only keep the client from trying the others.
    return requireLead({ master: this.#master }, bytes).then(check);
  }

  /** Reports any lost commits that a producer's position reveals. The request itself neither waits nor fails. */
  hearWitness(request: BareRequest): void {
    const { method, headers } = request;
    // `checkSeen` has dealt with the clients that send both.
    if (headers[witnessHeader] === undefined || headers[seenHeader] !== undefined) return;
    const { loop, lostCommits } = this.#master;
    const report = () => {
      const evidence = loop.leads && loop.peek((state) => clientEvidence(state, request));
      if (evidence) lostCommits.report("a producer", evidence);
    };
    if (loop.leads && !loop.rebuilding) report();
    // A submit waits for an election, and its response replaces the producer's position. If it fails, the producer keeps
    // the position.
    else if (method !== "GET") requireLead({ master: this.#master }).then(report, () => {});
  }

  /** A client forgets its position when it gets `older_copy`, so the record of the lost commits must be durable by then. */
  async #recordLoss(request: BareRequest): Promise<void> {
    const { loop, lostCommits } = this.#master;
    const evidence = loop.peek((state) => clientEvidence(state, request));
    if (!evidence) return;
    const answer = await new Promise<Answer>((done) =>
      lostCommits.report("a client", evidence, done),
    );
    if (!answer.ok) throw toError(answer);
  }

  /** Refuses to resume a stream after a nonexistent batch, where it would hang. Throws like `checkSeen`. */
  async checkReached(index: number): Promise<void> {
    await this.#check(index, () => index <= this.#master.loop.durableIndex);
  }

  /** Only a confirmed leader can conclude that a batch does not exist. Any other master may just be behind. */
  async #check(index: number, isHere: () => boolean, onLost?: () => Promise<void>): Promise<void> {
    if (isHere()) return;
    const { loop, leadership } = this.#master;
    if (!loop.leads && leadership.leaderElsewhere() !== undefined) {
      await this.ready({ atLeast: index });
      if (isHere()) return;
    }
    await this.ready({ strong: true });
    if (isHere()) return;
    await onLost?.();
    throw olderCopy(index, loop.durableIndex);
  }

  #errorOf(not: NotReady): SkeinError {
    if (not.kind === "not leading") return notLeading(this.#master);
    if (not.kind === "behind") return tooFar(not.index, not.applied);
    const { cause } = not;
    return new SkeinError("stalled", "The journal could not confirm the leader.", { cause });
  }
}

/** Returns the client's position if the state lacks it, unless the client got it from another cluster. */
function clientEvidence(state: State, { headers, raw }: BareRequest) {
  const witness = parseWitnessText(String(headers[witnessHeader] ?? headers[seenHeader]));
  if (!witness || containsPosition(state, witness.position)) return undefined;
  const { position: seen, journalId, wall } = witness;
  // A position cannot be verified, so a caller that may change nothing cannot raise an alarm with one.
  if (["viewer", "invitation"].includes(bearerOf(raw).party)) return undefined;
  // `Skein-Seen` alone does not name the journal, so only an election can show that it is this one.
  const isOwn = journalId
    ? journalId === state.journalId
    : state.elections.some((one) => one.incarnation === seen.incarnation && !one.isInherited);
  if (!isOwn) return undefined;
  return /^\d{1,15}$/.test(wall) ? { ...seen, electedWall: Number(wall) } : seen;
}

function olderCopy(seen: number, index: number): SkeinError {
  const what = `This cluster was restored from an older copy of its data: its journal ends at batch ${index}`;
  return new SkeinError("older_copy", `${what}, but this client has already seen batch ${seen}.`);
}

function tooFar(index: number, applied: number): SkeinError {
  const seconds = limits.atLeastMs / 1_000;
  const message = `Batch ${index} was not applied within ${seconds} s: this master is at batch ${applied}.`;
  return new SkeinError("stalled", message, {
    hint: "Try another master, which may have applied it.",
  });
}

// ── points in time ──────────────────────────────────────────────────────────────────────────────

export interface AskedPointInTime {
  readonly route: MomentRoute;
  readonly when: When;
}

interface Query {
  readonly at?: unknown;
  readonly wait?: unknown;
  readonly waited?: unknown;
}

/** Whether the point-in-time process takes part in the answer. */
export function looksBack({ query }: Pick<FastifyRequest, "query">): boolean {
  const { at, waited } = query as Query;
  return at !== undefined || waited === "true";
}

/** Returns undefined for a request about now. @throws SkeinError `bad_request` */
export function askedPointInTime(
  route: RouteName,
  request: FastifyRequest,
  reply: FastifyReply,
): AskedPointInTime | undefined {
  const { at, wait } = request.query as Query;
  if (at === undefined) return undefined;
  if (!isPointInTimeRoute(route)) throw pointInTimeUnsupported(request);
  const parsed = pointInTimeQuery.safeParse({ at });
  if (!parsed.success) throw schemaError("bad_request", "The query", parsed.error);
  const text = present(parsed.data.at, "at");
  // An error has the header, too. So a client can tell it from the error of a master that ignores `at`.
  reply.header(atHeader, text);
  if (wait !== undefined || (route === "job" && preferredWaitMs(request) !== undefined)) {
    throw new SkeinError(
      "bad_request",
      "A request for a past state cannot wait, because the past does not change.",
      {
        hint: "Omit either wait or at.",
      },
    );
  }
  return { route, when: present(parseWhen(text), "a valid point in time") };
}

function pointInTimeUnsupported({ method, url }: FastifyRequest): SkeinError {
  const path = url.split("?", 1)[0]?.slice(0, 200);
  return new SkeinError(
    "bad_request",
    `${method} ${path} does not support point-in-time queries.`,
    {
      hint:
        "`at` is supported on GET /v1/status, and on the list, detail and why routes of jobs, tasks, workers, queues, services and schedules. " +
        "Results, errors and logs never change, so request them without it.",
    },
  );
}
