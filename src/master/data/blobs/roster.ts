// The keepers of one term: whose copies count, and whose list the leader still waits for (B5).

import { dataLevel } from "../../../core/masters/feature-level.ts";
import { isDraining, shownState } from "../../../core/workers/worker.ts";
import type { State, Worker } from "../../../core/state.ts";
import { blobsProtocol } from "../../../protocol/data/blob-messages.ts";
import { limits } from "../../../protocol/limits.ts";
import type { BlobLink, BlobPorts, Life } from "./blob-ports.ts";
import { Keeper, type Standing } from "./keeper.ts";

export class Roster {
  readonly #ports: BlobPorts;
  readonly #all = new Set<Keeper>();
  readonly #linked = new Map<BlobLink, Keeper>();
  /** The latest registration of each worker, by its number. */
  readonly #latest = new Map<number, Keeper>();
  /** Workers from before the election that have not said what they have. */
  readonly #awaited = new Set<number>();
  #serial = 0;
  #isReady = false;
  #takers: readonly Keeper[] = [];

  constructor(ports: BlobPorts) {
    this.#ports = ports;
    ports.loop.peek(({ workers, featureLevel }) => {
      if (featureLevel < dataLevel) return;
      for (const { number, info } of workers.values()) {
        if (info.protocol >= blobsProtocol) this.#awaited.add(number);
      }
    });
    this.refresh();
  }

  /** Every worker that is not lost has sent its list. */
  get isReady(): boolean {
    return this.#isReady;
  }

  /** A worker that was lost just before the election may be restarting, with copies that nobody knows of. */
  get knowsAll(): boolean {
    return this.#awaited.size === 0;
  }

  get all(): ReadonlySet<Keeper> {
    return this.#all;
  }

  get latest(): ReadonlyMap<number, Keeper> {
    return this.#latest;
  }

  /** The keepers that take new copies. */
  get takers(): readonly Keeper[] {
    return this.#takers;
  }

  /** Whether the worker's drain has to wait for copies, or for the list that would tell. */
  handsOver(number: number): boolean {
    const keeper = this.#latest.get(number);
    if (!keeper) return this.#awaited.has(number);
    if (keeper.isLeaving || keeper.standing === "off") return false;
    if (keeper.isListed && keeper.stored.blobs === 0) return false;
    return keeper.standing !== "draining" || !keeper.isRelieved;
  }

  on(link: BlobLink): Keeper | undefined {
    return this.#linked.get(link);
  }

  open(link: BlobLink, life: Life): Keeper {
    const keeper = new Keeper(life, link, ++this.#serial);
    this.#all.add(keeper);
    this.#linked.set(link, keeper);
    return keeper;
  }

  bind(keeper: Keeper, number: number): void {
    const before = this.#latest.get(number);
    if (before && before !== keeper) this.close(before);
    keeper.number = number;
    this.#latest.set(number, keeper);
  }

  close(keeper: Keeper): void {
    if (!keeper.link) return;
    this.#linked.delete(keeper.link);
    keeper.link = undefined;
    keeper.closedAt = this.#ports.clock.now();
    keeper.fetching = new Map();
  }

  /** Brings the standings up to date with the state. Returns whether anything has changed. */
  refresh(): boolean {
    return this.#ports.loop.peek((state) => {
      const time = this.#ports.loop.time();
      let hasChanged = this.#refreshAwaited(state, time);
      for (const keeper of this.#all) {
        const worker = state.workers.get(keeper.number);
        keeper.isVoid = this.#isVoid(keeper, worker);
        keeper.isSilent = worker?.state === "suspect";
        const standing = keeper.isVoid ? "off" : standingOf(keeper, worker, time);
        hasChanged ||= standing !== keeper.standing;
        keeper.standing = standing;
        if (!keeper.isVoid) continue;
        this.#all.delete(keeper);
        if (!worker) this.#latest.delete(keeper.number);
      }
      if (hasChanged) this.#takers = [...this.#all].filter((one) => one.standing === "active");
      return hasChanged;
    });
  }

  #isVoid(keeper: Keeper, worker: Worker | undefined): boolean {
    if (keeper.link) return false;
    const latest = this.#latest.get(keeper.number);
    if (!worker || !latest) return true;
    // An empty list stands in for nothing.
    return latest !== keeper && (latest.isListed || keeper.stored.blobs === 0);
  }

  #refreshAwaited(state: State, time: number): boolean {
    const before = { awaited: this.#awaited.size, isReady: this.#isReady };
    let areAllLost = true;
    for (const number of this.#awaited) {
      const worker = state.workers.get(number);
      const keeper = this.#latest.get(number);
      const hasListed = keeper?.isListed === true && keeper.hasVerdict;
      if (!worker || hasListed || isLongLost(worker, time)) this.#awaited.delete(number);
      else areAllLost &&= isLost(worker);
    }
    this.#isReady ||= areAllLost;
    return before.awaited !== this.#awaited.size || before.isReady !== this.#isReady;
  }
}

function standingOf(keeper: Keeper, worker: Worker | undefined, time: number): Standing {
  const isChecking = keeper.offer && !keeper.endpoint && keeper.problem === undefined;
  if (!keeper.isOn && keeper.offer?.declined === true) return "off";
  if (!keeper.isOn && keeper.hasVerdict && !isChecking) return "off";
  if (worker && isLongLost(worker, time)) return "lost";
  if (!worker || isLost(worker) || !keeper.serves || keeper.isLeaving) return "away";
  if (!isDraining(worker)) return "active";
  return shownState(worker) === "cordoned" ? "cordoned" : "draining";
}

const isLost = ({ state }: Worker): boolean => state === "lost" || state === "gone";

const isLongLost = (worker: Worker, time: number): boolean =>
  isLost(worker) && time - worker.lostTime >= limits.repairAfterMs;
