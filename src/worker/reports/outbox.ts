// Decides when the registration and each report are sent to the current leader.
//
// - On a session, reports are sent in order, once, and without gaps, either inside the registration or after
//   it.
// - A report waits until this session's leader has the payloads it refers to, or they are lost here too (A1).
//   Later reports wait behind it, and the registration lists their attempts as held.
// - Registering makes the leader declare the previous incarnation lost. So the registration waits briefly for
//   the payloads of inherited reports. A report that arrives afterward counts as a late success.
// - The bytes in flight are limited. Sending a whole spool at once would fill the socket, and the worker
//   would conclude that the master has stopped reading.

import type { CancelTimer, Clock } from "../../lib/clock.ts";
import { limits } from "../../protocol/limits.ts";
import type { WorkerMessage, WorkerRegister, WorkerReport } from "../../protocol/messages.ts";
import { reportBytes, type Reports } from "./reports.ts";
import type { ResultKeeper } from "../payloads/results.ts";
import type { SessionNumber } from "../sessions/session.ts";

export interface OutboxOptions {
  readonly clock: Clock;
  readonly reports: Reports;
  readonly results: ResultKeeper;
  readonly send: (session: SessionNumber, messages: readonly WorkerMessage[]) => void;
  /** Builds the registration. `behind` has the numbers of the reports that will follow it. */
  readonly compose: (inside: readonly WorkerReport[], behind: readonly number[]) => WorkerRegister;
  /** Called after the registration is sent. Other messages may follow from then on. */
  readonly registered: () => void;
}

/** The limit for reports inside a registration. The rest follow in separate frames. */
const registerBytesMax = limits.frameBytesMax / 2;
const inheritedWaitMs = 5_000;

export class ReportOutbox {
  readonly #o: OutboxOptions;
  #session: SessionNumber | undefined;
  #isRegistered = false;
  /** The last report sent on this session. */
  #sent = 0;
  /** The last report whose payloads were checked or queued for upload. */
  #asked = 0;
  #cancelWait: CancelTimer | undefined;

  constructor(options: OutboxOptions) {
    this.#o = options;
  }

  /** The session on which this worker has registered. */
  get registered(): SessionNumber | undefined {
    return this.#isRegistered ? this.#session : undefined;
  }

  /** The size of all unrecorded reports and their payloads. */
  get bytes(): number {
    return this.#o.reports.bytes + this.#o.results.bytes;
  }

  /** While true, no attempt starts. Orders stay queued, because large results usually clear quickly. */
  get full(): boolean {
    return this.#o.reports.full || this.bytes > this.#o.reports.fullBytes;
  }

  /** Switches to a new leader session and registers on it. */
  begin(session: SessionNumber): void {
    this.end();
    const { clock, reports, results } = this.#o;
    reports.flush();
    this.#session = session;
    results.begin(session);
    this.#bring();
    if (this.#isInheritedDelivered) return this.#register(session);
    this.#cancelWait = clock.after(inheritedWaitMs, () => this.#register(session));
  }

  end(): void {
    this.#cancelWait?.();
    this.#session = undefined;
    this.#isRegistered = false;
    this.#sent = 0;
    this.#asked = 0;
    this.#o.results.end();
  }

  /** Sends the reports that are ready. Call this after reports are created or recorded. */
  flush(): void {
    const { reports, results, send } = this.#o;
    if (this.#session === undefined) return;
    this.#bring();
    if (!this.#isRegistered) {
      if (this.#isInheritedDelivered) this.#register(this.#session);
      return;
    }
    const ready: WorkerReport[] = [];
    for (const { report, hashes, endsAt } of reports.after(this.#sent)) {
      const isAlone = report.n === reports.recordedMax + 1;
      const fits = endsAt - reports.recordedBytes <= limits.unrecordedBytesMax;
      if ((!fits && !isAlone) || !results.areDelivered(hashes)) break;
      ready.push(report);
      this.#sent = report.n;
    }
    if (ready.length > 0) send(this.#session, ready);
  }

  get #isInheritedDelivered(): boolean {
    const { reports, results } = this.#o;
    return reports
      .after(0)
      .every(({ inherited, hashes }) => !inherited || results.areDelivered(hashes));
  }

  #bring(): void {
    const { reports, results } = this.#o;
    for (const { report, hashes } of reports.after(this.#asked)) {
      this.#asked = report.n;
      if (!results.areDelivered(hashes)) results.bring(hashes, () => this.flush());
    }
  }

  #register(session: SessionNumber): void {
    const { reports, results, send, compose, registered } = this.#o;
    this.#cancelWait?.();
    reports.flush(); // the registration must account for every attempt that has ended
    this.#isRegistered = true;
    const inside: WorkerReport[] = [];
    const behind: number[] = [];
    let bytes = 0;
    for (const { report, hashes } of reports.after(0)) {
      bytes += reportBytes(report);
      const fits = bytes <= registerBytesMax || inside.length === 0;
      if (behind.length > 0 || !fits || !results.areDelivered(hashes)) behind.push(report.n);
      else {
        inside.push(report);
        this.#sent = report.n;
      }
    }
    send(session, [compose(inside, behind)]);
    this.flush();
    registered();
  }
}
