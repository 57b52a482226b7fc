// A standby's connection to the leader of the last applied `elected`. It redials as long as the state names
// that leader, and collects evidence that the leader is gone (L4).
//
// - There are two kinds of evidence. After a connection to that process was cut, all its addresses refuse or
//   another process answers there. Or the process itself reports that it has applied its term and does not
//   lead.
// - An unanswered dial is not evidence: the process may be stopped, or the network slow.
// - Evidence is reported once per term. Dialing continues, because leadership.ts may dismiss the evidence.
// - Silence closes the connection like a reset, but is not evidence.

import type { Leader } from "../../../core/state.ts";
import { exponentialMs } from "../../../lib/backoff.ts";
import type { CancelTimer } from "../../../lib/clock.ts";
import { limits } from "../../../protocol/limits.ts";
import type {
  FromStandby,
  PeerFetch,
  PeerStanding,
  PeerWelcome,
  ToStandby,
} from "../../../protocol/peer-messages.ts";
import { compareClocks, helloOf } from "./peer-ports.ts";
import type { DialEnd, PeerConnection, PeersPorts } from "./peer-ports.ts";

/** One connection attempt and its state. */
interface Call {
  readonly address: string;
  connection: PeerConnection<FromStandby> | null;
  /** Null until the other side's first message arrives. */
  welcome: PeerWelcome | null;
  heardAt: number;
  saidAt: number;
  said: PeerStanding | null;
  cancelDeadline: CancelTimer;
}

/** The first redial often reaches a dying process whose port is still open, and the election waits for the second. */
const backoff = { firstMs: 5, maxMs: 500 };
const pollAgainMs = 10;
/** An explicit refusal is unlikely to change soon. */
const refusedDelayMs = 5_000;

export class LeaderLink {
  readonly #ports: PeersPorts;
  #leader: Leader | null = null;
  #call: Call | null = null;
  #cancelRetry: CancelTimer = () => {};
  /** A connection to this leader's process has been open before. */
  #stood = false;
  /** The number of failed dials in a row. */
  #failures = 0;
  /** The addresses that have refused since the last connection. */
  readonly #refusing = new Set<string>();
  #goneTerm = 0;
  #cutAt = -Infinity;
  #refusedWords = "";

  constructor(ports: PeersPorts) {
    this.#ports = ports;
  }

  get hasLeader(): boolean {
    return this.#leader !== null;
  }

  followed(leader: Leader | null): void {
    const before = this.#leader;
    this.#leader = leader?.id === this.#ports.identity.id ? null : leader;
    if (isSameProcess(before, this.#leader)) return this.#judge(this.#call?.welcome ?? null);
    this.#leave("this master is following another leader");
    // The lost connection says nothing about the next leader, so clients are redirected there immediately.
    if (this.#leader) this.#cutAt = -Infinity;
    this.#stood = false;
    this.#failures = 0;
    this.#refusing.clear();
    if (this.#leader) this.#dial();
  }

  /** Time since the connection to the leader was cut. Infinity while it is open, or if it never was. */
  cutMs(): number {
    return this.#ports.clock.now() - this.#cutAt;
  }

  heardMs(): number {
    const call = this.#call;
    return call?.welcome ? this.#ports.clock.now() - call.heardAt : Infinity;
  }

  tick(stall: number): void {
    if (this.#leader) this.#ports.onFollowing?.(this.heardMs() < Infinity);
    const call = this.#call;
    if (!call?.welcome) return;
    call.heardAt += stall;
    const now = this.#ports.clock.now();
    if (now - call.heardAt > limits.suspectAfterMs) {
      const reason = "the leader stopped responding";
      call.connection?.close(reason);
      this.#ended(call, { how: "cut", reason });
      return;
    }
    this.#stand(call);
  }

  stop(reason: string): void {
    this.#leader = null;
    this.#leave(reason);
  }

  #leave(reason: string): void {
    this.#cancelRetry();
    const call = this.#call;
    this.#call = null;
    call?.cancelDeadline();
    if (call?.welcome) call.connection?.send([{ kind: "goodbye", reason }]);
    call?.connection?.close(reason);
  }

  // ── dialing ────────────────────────────────────────────────────────────────────────────

  #dial(): void {
    // A new master may have been given the address of a leader that is dead.
    const own = this.#ports.identity.addresses;
    const addresses = this.#leader?.addresses.filter((address) => !own.includes(address)) ?? [];
    const address = addresses[this.#failures % addresses.length];
    if (address === undefined) return;
    const { clock } = this.#ports;
    const call: Call = {
      address,
      connection: null,
      welcome: null,
      heardAt: clock.now(),
      saidAt: 0,
      said: null,
      cancelDeadline: () => {},
    };
    this.#call = call;
    call.connection = this.#ports.dial(address, {
      opened: () => this.#opened(call),
      received: (messages) => this.#received(call, messages),
      ended: (end) => this.#ended(call, end),
    });
    // A short timeout finds a dead leader quickly. Later dials allow for a leader under load.
    const waitMs = this.#failures < 2 ? limits.peerDialMs : limits.suspectAfterMs;
    call.cancelDeadline = clock.after(waitMs, () => {
      const reason = "no welcome message was received";
      call.connection?.close(reason);
      this.#ended(call, { how: "failed", reason });
    });
  }

  #opened(call: Call): void {
    if (this.#call !== call) return;
    call.connection?.send([helloOf(this.#ports)]);
  }

  /** `delayMs` overrides the backoff before the next dial. */
  #ended(call: Call, { how, reason }: DialEnd, delayMs?: number): void {
    if (this.#call !== call) return;
    this.#call = null;
    call.cancelDeadline();
    if (call.welcome) {
      this.#cutAt = this.#ports.clock.now();
      this.#ports.log.info("the connection to the leader was lost", { reason });
      this.#failures = 0;
      this.#refusing.clear();
      return delayMs === undefined ? this.#dial() : this.#retry(delayMs);
    }
    this.#failures++;
    if (how === "refused") this.#refused(call.address);
    this.#retry(delayMs ?? exponentialMs(this.#failures - 1, backoff));
  }

  #retry(delayMs: number): void {
    if (!this.#leader) return; // reporting the evidence may have ended the link
    this.#cancelRetry();
    this.#cancelRetry = this.#ports.clock.after(delayMs, () => {
      if (this.#call === null) this.#dial();
    });
  }

  // ── evidence ───────────────────────────────────────────────────────────────────────────

  #refused(address: string): void {
    this.#refusing.add(address);
    if (this.#stood && this.#leader?.addresses.every((each) => this.#refusing.has(each))) {
      this.#gone("its port refuses connections");
    }
  }

  #judge(welcome: PeerWelcome | null): void {
    if (!welcome || !this.#leader || welcome.leads) return;
    // A master in an earlier term cannot know yet that it leads. A later term will appear in the journal.
    if (welcome.term === this.#leader.term) this.#gone("it is not the leader");
  }

  #gone(why: string): void {
    const term = this.#leader?.term ?? 0;
    if (term <= this.#goneTerm) return;
    this.#goneTerm = term;
    this.#ports.log.info("leader is down", { leader: this.#leader?.id, term, why });
    this.#ports.onLeaderGone(term);
  }

  // ── messages from the leader ───────────────────────────────────────────────────────────

  #received(call: Call, messages: readonly ToStandby[]): void {
    if (this.#call !== call) return;
    call.heardAt = this.#ports.clock.now();
    for (const message of messages) {
      if (this.#call !== call) return; // an earlier message ended the call
      this.#take(call, message);
    }
  }

  #take(call: Call, message: ToStandby): void {
    switch (message.kind) {
      case "welcome":
        return this.#welcomed(call, message);
      case "appended":
        return this.#ports.onAppended(message);
      case "fetch":
        return this.#fetch(call, message);
      case "refuse":
        return this.#turnedAway(call, message.code, message.message);
      case "goodbye":
        call.connection?.close(message.reason);
        return this.#ended(call, { how: "cut", reason: message.reason });
      default:
        message satisfies never;
    }
  }

  #welcomed(call: Call, welcome: PeerWelcome): void {
    const { journalId } = this.#ports;
    if (welcome.journalId !== journalId) {
      const what = `The master at ${call.address} belongs to cluster ${welcome.journalId}`;
      return this.#turnedAway(
        call,
        "foreign_journal",
        `${what}, but this one belongs to ${journalId}.`,
      );
    }
    if (!isSameProcess(welcome, this.#leader)) return this.#answeredByAnother(call, welcome);
    const isFirst = call.welcome === null;
    call.welcome = welcome;
    this.#cutAt = -Infinity;
    call.cancelDeadline();
    this.#stood = true;
    this.#failures = 0;
    this.#refusing.clear();
    this.#refusedWords = "";
    if (isFirst) {
      compareClocks(this.#ports, welcome);
      this.#ports.log.debug("connected to the leader", { leader: welcome.id, term: welcome.term });
      this.#stand(call);
    }
    this.#judge(welcome);
  }

  #answeredByAnother(call: Call, welcome: PeerWelcome): void {
    const reason = `a different process responded: ${welcome.id} ${welcome.incarnation}`;
    // A later incarnation of the leader proves that the earlier one has exited. Any other process may only
    // mean that the address leads elsewhere from this machine.
    const isProof = this.#stood || welcome.id === this.#leader?.id;
    call.connection?.close(reason);
    this.#ended(call, { how: "failed", reason });
    if (isProof) this.#gone(reason);
  }

  #turnedAway(call: Call, code: string, message: string): void {
    call.connection?.close(message);
    this.#ended(call, { how: "failed", reason: message }, refusedDelayMs);
    if (this.#refusedWords === message) return;
    this.#refusedWords = message;
    this.#ports.onRefused(code, message);
  }

  #fetch(call: Call, message: PeerFetch): void {
    if (this.#call !== call) return;
    if (this.#ports.standing().applied < message.after) {
      // The batch is already in the journal, so the wait is short.
      this.#ports.clock.after(pollAgainMs, () => this.#fetch(call, message));
      return;
    }
    for (const hash of message.hashes) {
      this.#ports.fetch(hash, call.address, (ok) => {
        if (!ok || this.#call !== call) return;
        const { applied } = this.#ports.standing();
        call.connection?.send([{ kind: "have", hashes: [hash], applied }]);
      });
    }
  }

  /** Reports this master's progress when it changes, and periodically as a heartbeat. */
  #stand(call: Call): void {
    const now = this.#ports.clock.now();
    const standing: PeerStanding = { kind: "standing", ...this.#ports.standing() };
    const isNews = call.said === null || !isSameStanding(call.said, standing);
    if (!isNews && now - call.saidAt < limits.peerBeatMs) return;
    call.said = standing;
    call.saidAt = now;
    call.connection?.send([standing]);
  }
}

interface Process {
  readonly id: string;
  readonly incarnation: string;
}

function isSameProcess(one: Process | null, other: Process | null): boolean {
  return one?.id === other?.id && one?.incarnation === other?.incarnation;
}

function isSameStanding(one: PeerStanding, other: PeerStanding): boolean {
  return (
    one.applied === other.applied &&
    one.watermark === other.watermark &&
    one.snapshot === other.snapshot &&
    one.doubts === other.doubts &&
    one.gaps?.repair === other.gaps?.repair
  );
}
