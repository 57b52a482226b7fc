// Follows a worker's registration, and decides whether the worker keeps blobs. It does so if all masters can
// read the entries about blobs (L11) and its port answers. If either comes true later, it is told then.

import { dataLevel } from "../../../core/masters/feature-level.ts";
import type { WorkerRegister } from "../../../protocol/messages.ts";
import type { BlobLink } from "./blob-ports.ts";
import type { Keeper } from "./keeper.ts";
import type { Ledger } from "./ledger.ts";

/** The verdict waits this long for the check of the port. A firewall may never answer. */
const verdictWaitMs = 2_000;
/** A port that did not answer is checked again, at doubling intervals. */
const againMsMin = 1_000;
const againMsMax = 60_000;

export class Enrolment {
  readonly #ledger: Ledger;
  readonly #onChange: (bound?: Keeper) => void;
  readonly #verdicts = new Map<Keeper, () => void>();

  constructor(ledger: Ledger, onChange: (bound?: Keeper) => void) {
    this.#ledger = ledger;
    this.#onChange = onChange;
  }

  get hasLevel(): boolean {
    return this.#ledger.ports.loop.peek(({ featureLevel }) => featureLevel >= dataLevel);
  }

  registers(link: BlobLink, { info, data, leaving }: WorkerRegister): void {
    const { roster } = this.#ledger;
    const keeper = roster.on(link) ?? roster.open(link, info);
    // A session has one offer, so repeating `register` cannot make this master dial again.
    if (keeper.offer) return;
    keeper.host = info.hostname;
    keeper.zone = info.labels["zone"];
    keeper.isLeaving = leaving !== undefined;
    keeper.offer = data;
    if (!data) return void (keeper.isListed = true);
    keeper.room = data.room;
    this.#probe(keeper, againMsMin);
    if (data.declined === true) this.#onChange();
  }

  #probe(keeper: Keeper, againMs: number): void {
    const { id, incarnation, offer, link } = keeper;
    if (!offer || !link) return;
    const { ports } = this.#ledger;
    ports.probe({ id, incarnation, offer, remote: link.remote }, (found) => {
      if (!keeper.link) return;
      if (found instanceof Error) {
        if (keeper.problem === undefined) {
          const todo = "Open its port, or start it with --advertise ADDRESS or --data-max 0.";
          const what = { worker: id, why: found.message, todo };
          ports.log.warn("a worker keeps no blobs, because its port cannot be reached", what);
        }
        keeper.problem = found.message;
        this.#ledger.after(againMs, () => this.#probe(keeper, Math.min(2 * againMs, againMsMax)));
      } else [keeper.endpoint, keeper.problem] = [found, undefined];
      this.#release(keeper);
      this.turnOnLate();
    });
  }

  /** The registration is decided. */
  bound(link: BlobLink, number: number): void {
    const keeper = this.#ledger.roster.on(link);
    if (keeper) this.#ledger.roster.bind(keeper, number);
    this.#onChange(keeper);
  }

  /** Calls `go` when the verdict need not wait for the check of the port any longer. */
  whenChecked(link: BlobLink, go: () => void): void {
    const keeper = this.#ledger.roster.on(link);
    if (!keeper) return go();
    const { offer, endpoint, problem } = keeper;
    if (!offer || offer.declined === true || endpoint || problem !== undefined) return go();
    this.#verdicts.set(keeper, go);
    this.#ledger.after(verdictWaitMs, () => this.#release(keeper));
  }

  #release(keeper: Keeper): void {
    const go = this.#verdicts.get(keeper);
    this.#verdicts.delete(keeper);
    if (keeper.link) go?.();
  }

  /** Has the verdict sent, before any order about blobs. The state must be durable. */
  verdict(link: BlobLink, send: (keepsBlobs: boolean) => void): void {
    const keeper = this.#ledger.roster.on(link);
    if (!keeper) return send(false);
    keeper.hasVerdict = true;
    keeper.isOn = keeper.endpoint !== undefined && this.hasLevel;
    send(keeper.isOn);
    this.#onChange();
  }

  turnOnLate(): void {
    const { roster, ports, term } = this.#ledger;
    const isDue = (one: Keeper) => one.link && one.hasVerdict && one.endpoint && !one.isOn;
    if (!this.hasLevel || ![...roster.all].some(isDue)) return;
    const turnOn = (hasLevel: boolean) => {
      for (const keeper of roster.all) {
        if (!hasLevel || !isDue(keeper)) continue;
        keeper.isOn = true;
        keeper.send({ kind: "dataOn", term });
      }
      this.#onChange();
    };
    ports.loop.read(() => this.hasLevel, turnOn);
  }
}
