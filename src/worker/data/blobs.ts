// A worker's side of the messages about blobs: what it has, what it still needs, and what it may delete. The
// class is synchronous and has no timers, so the simulator runs this same code.
//
// - Only the leader of the current session may order a deletion (B6). The order is ignored while a task is reading the
//   blob, or while a running task or an unrecorded result has claimed it.
// - Every `have` and `made` names the last `free` that was carried out before it.
// - Each claim sends its own `made` in each session. The response to an earlier `made` does not secure the claim (B3).

import type {
  BlobNews,
  BlobOrder,
  DataOffer,
  MasterFetch,
  MasterFree,
  MasterSecured,
  FreeSpace,
} from "../../protocol/data/blob-messages.ts";
import { inBlocks, packHashes, unpackHashes } from "../../protocol/data/hash-block.ts";
import type { SessionNumber } from "../sessions/session.ts";
import { BlobIndex } from "./blob-index.ts";
import { type Fetched, Fetches } from "./fetches.ts";
import type { BlobPorts, BlobRef, Reading, Slice } from "./ports.ts";
import { excessBytes, inputRoom, isTooFullForTasks, roomOf, surplusBytes } from "./room.ts";
import type { DiskSpace, Usage } from "./room.ts";

export interface BlobsOptions {
  readonly found: readonly BlobRef[];
  readonly disk: DiskSpace;
  /**
   * With 0 the worker keeps no blobs. Its store is then a cache of its tasks' files, from which it evicts on its own.
   */
  readonly bytesMax?: number | undefined;
}

/** After "declined", the caller must store the blob with the leader. */
export type SecureOutcome = "secured" | "declined" | "lost";

interface Claim {
  readonly n: number;
  readonly blob: BlobRef;
  readonly scratch: boolean;
  done: ((end: SecureOutcome) => void) | undefined;
}

/** A blob that was used within this time is deleted only if space is critically low. */
const recentMs = 600_000;
const cachedMs = 60_000;
/** How long to wait after the leader was asked about every blob. */
const spareAgainMs = 5_000;

export class Blobs {
  readonly fetches: Fetches;
  readonly #ports: BlobPorts;
  readonly #bytesMax: number;
  readonly #isCache: boolean;
  readonly #index: BlobIndex;
  readonly #claims = new Map<string, Set<Claim>>();
  /** The number of tasks that read each blob, or wait for it. */
  readonly #readers = new Map<string, number>();
  #sizeQuestions: { readonly hash: string; readonly done: (size: number) => void }[] = [];
  #disk: DiskSpace;
  /** The session in which this worker has offered to keep blobs. */
  #session: SessionNumber | undefined;
  #term = 0;
  #seen = 0;
  #lastClaim = 0;
  #traffic = { sentBytes: 0, receivedBytes: 0 };
  #hasVerdict = false;
  #isLeaderSilent = false;
  /** The setting from the last leader. It stays in effect while there is no leader. */
  #isOn: boolean | undefined;
  #isRelieved = false;
  #spareAt = Number.NEGATIVE_INFINITY;
  #lastStock = "";

  constructor({ found, disk, bytesMax }: BlobsOptions, ports: BlobPorts) {
    this.#ports = ports;
    this.#disk = disk;
    this.#isCache = bytesMax === 0;
    this.#bytesMax = bytesMax || Infinity;
    this.#index = new BlobIndex(ports.clock, found);
    this.fetches = new Fetches({
      ...ports,
      seek: (hash, slice) => {
        if (this.isOn) this.#send({ kind: "seek", term: this.#term, hash, slice });
        return this.isOn;
      },
      lacks: (bytes, isSlice) =>
        bytes - inputRoom({ ...this.#usage, ...(isSlice && { bytesMax: Infinity }) }),
      onGivenUp: (hash) => this.#sayHave([], [hash]),
    });
  }

  // ── the session ────────────────────────────────────────────────────────────────────────

  /** Call this right before the registration, which carries the returned offer. */
  begin(session: SessionNumber, term: number): DataOffer | undefined {
    this.end();
    const offer = this.#ports.offer(session);
    if (!offer) return undefined;
    this.#session = session;
    this.#term = term;
    for (const [hash, claims] of this.#claims) {
      if (this.has(hash)) for (const claim of claims) this.#sayMade(claim);
    }
    return { ...offer, room: this.room, ...(this.#isOn === false && { declined: true }) };
  }

  /** Call this right after the registration. */
  sendList(): void {
    // The leader must know of running copies before it plans new ones.
    this.#sayStock();
    for (const hashes of inBlocks(this.#index.hashes())) this.#sayHave(hashes, []);
    this.#sayHave([], [], true);
  }

  verdict(isOn: boolean): void {
    this.#hasVerdict = true;
    this.#isOn = isOn && this.#session !== undefined;
    if (!this.#isOn) for (const hash of this.#claims.keys()) this.#settleAll(hash, "declined");
    this.fetches.seekAgain();
  }

  /** A silent leader cannot supply peers, so no transfer times out meanwhile (B10). */
  setLeaderSilent(isSilent: boolean): void {
    if (this.#isLeaderSilent && !isSilent) this.fetches.seekAgain();
    this.#isLeaderSilent = isSilent;
  }

  end(): void {
    this.#session = undefined;
    this.#isLeaderSilent = false;
    this.#seen = 0;
    this.#hasVerdict = false;
    this.#lastStock = "";
    for (const { done } of this.#sizeQuestions.splice(0)) done(0);
  }

  obey(session: SessionNumber, order: BlobOrder): void {
    if (session !== this.#session || order.term !== this.#term) return;
    switch (order.kind) {
      case "fetch":
        return this.#fetch(order);
      case "secured":
        return this.#secured(order);
      case "free":
        return this.#free(order);
      case "dataOn":
        return this.verdict(true);
      case "relieved":
        this.#isRelieved = true;
        return;
      default:
        order satisfies never;
    }
  }

  /** Whether large results stay on this worker. */
  get isOn(): boolean {
    return this.#isOn === true;
  }

  /** Call this for each order to drain, because blobs may have arrived since an earlier one. */
  draining(): void {
    this.#isRelieved = false;
  }

  /** Whether the cluster may rely on a blob here. Only the leader knows if it does. */
  get holdsAny(): boolean {
    return !this.#isCache && this.#index.bytes > 0;
  }

  get totals(): { readonly blobs: number; readonly bytes: number } {
    return { blobs: this.#index.count, bytes: this.#index.bytes };
  }

  /** Whether a drain must wait for copies elsewhere (B11). */
  get delaysDrain(): boolean {
    return this.isOn && !this.#isRelieved && this.#index.bytes > 0;
  }

  #send(message: BlobNews): void {
    if (this.#session !== undefined) this.#ports.send(this.#session, [message]);
  }

  #sayHave(hashes: readonly string[], gone: readonly string[], last = false): void {
    this.#send({
      kind: "have",
      term: this.#term,
      seen: this.#seen,
      hashes: packHashes(hashes),
      sizes: hashes.map((hash) => this.sizeOf(hash) ?? 0),
      gone: packHashes(gone),
      ...(last && { last }),
    });
  }

  // ── results ────────────────────────────────────────────────────────────────────────────

  /** Keeps a blob on the disk until the returned function is called. `done` may be called synchronously. */
  claim(blob: BlobRef, scratch: boolean, done?: (end: SecureOutcome) => void): () => void {
    const { hash } = blob;
    const claim: Claim = { n: ++this.#lastClaim, blob, scratch, done };
    const claims = this.#claims.get(hash) ?? new Set();
    this.#claims.set(hash, claims.add(claim));
    this.#index.add(blob);
    this.#sayMade(claim);
    this.fetches.arrived(hash);
    if (this.#isOn === false) settle(claim, "declined");
    return () => {
      claim.done = undefined;
      if (!claims.delete(claim) || claims.size > 0) return;
      this.#claims.delete(hash);
      this.#send({ kind: "release", term: this.#term, hashes: packHashes([hash]) });
    };
  }

  #sayMade({ n, blob: { hash, size }, scratch }: Claim): void {
    this.#send({ kind: "made", term: this.#term, seen: this.#seen, n, hash, size, scratch });
  }

  #secured({ hashes, n, lastCopy, declined }: MasterSecured): void {
    if (lastCopy) this.#isRelieved = false;
    const claims = unpackHashes(hashes).flatMap((hash) => [...(this.#claims.get(hash) ?? [])]);
    for (const claim of claims) if (claim.n <= n) settle(claim, declined ? "declined" : "secured");
  }

  #settleAll(hash: string, end: SecureOutcome): void {
    for (const claim of Array.from(this.#claims.get(hash) ?? [])) settle(claim, end);
  }

  // ── inputs and copies ──────────────────────────────────────────────────────────────────

  has(hash: string): boolean {
    return this.sizeOf(hash) !== undefined;
  }

  sizeOf(hash: string): number | undefined {
    return this.#index.sizeOf(hash);
  }

  /** Gets a blob or a slice, and keeps the blob until the returned function is called, once. */
  need(blob: BlobRef, slice: Slice | undefined, done: (fetched: Fetched) => void): () => void {
    const { hash } = blob;
    this.#readers.set(hash, (this.#readers.get(hash) ?? 0) + 1);
    const cancel = this.has(hash) && !slice ? undefined : this.fetches.want(blob, slice, done);
    if (cancel) this.#makeRoom();
    else done({ kind: "here" });
    return () => {
      cancel?.();
      this.#index.touch(hash);
      const left = (this.#readers.get(hash) ?? 1) - 1;
      if (left > 0) this.#readers.set(hash, left);
      else this.#readers.delete(hash);
    };
  }

  /** Asks the leader for a payload's size. The size is 0 if the session ends first. */
  askSize(hash: string, done: (size: number) => void): void {
    if (!this.isOn || !this.#hasVerdict) return done(0);
    this.#sizeQuestions.push({ hash, done });
    this.#send({ kind: "seek", term: this.#term, hash, slice: true });
  }

  #fetch(order: MasterFetch): void {
    const { hash, size, copy } = order;
    if (copy && this.has(hash)) return this.#sayHave([hash], []);
    if (copy && !this.fetches.isRunning(hash) && size > this.room.bytes) {
      return this.#sayHave([], [hash]);
    }
    if (copy) this.fetches.order(order);
    this.fetches.addPeers(order);
    const asked = this.#sizeQuestions;
    this.#sizeQuestions = asked.filter((question) => question.hash !== hash);
    for (const question of asked) if (question.hash === hash) question.done(size);
  }

  // ── the disk ───────────────────────────────────────────────────────────────────────────

  /** A transfer or an upload has put the blob on the disk. */
  stored(blob: BlobRef, disk: DiskSpace = this.#disk): void {
    this.#disk = disk;
    this.#index.add(blob);
    this.#sayHave([blob.hash], []);
    this.fetches.arrived(blob.hash);
  }

  /** These blobs are damaged or have vanished (B12). */
  lost(hashes: readonly string[]): void {
    const had = hashes.filter((hash) => this.#index.delete(hash));
    for (const gone of inBlocks(had)) this.#sayHave([], gone);
    for (const hash of had) this.#settleAll(hash, "lost");
  }

  #free({ n, hashes }: MasterFree): void {
    const here = unpackHashes(hashes).filter((hash) => this.has(hash));
    this.#seen = n;
    this.#remove(here.filter((hash) => !this.#isInUse(hash)));
    const kept = here.filter((hash) => this.has(hash));
    this.#sayHave(kept, []);
    this.fetches.roomChanged();
  }

  #isInUse(hash: string): boolean {
    return this.#claims.has(hash) || this.#readers.has(hash);
  }

  #remove(hashes: readonly string[]): void {
    if (hashes.length === 0) return;
    for (const hash of hashes) this.#index.delete(hash);
    this.#ports.disk.remove(hashes);
    // The last request freed space, so the next one can be sent without delay.
    this.#spareAt = Number.NEGATIVE_INFINITY;
  }

  /** Call this once a second. */
  tick({ disk, transfers, ...traffic }: Reading): void {
    this.#traffic = traffic;
    this.#disk = disk;
    this.fetches.tick(transfers, this.#hasVerdict && !this.#isLeaderSilent);
    this.#makeRoom();
    this.#sayStock();
  }

  /** The bytes that were sent and received, as of the last tick. */
  get movedBytes(): number {
    return this.#traffic.sentBytes + this.#traffic.receivedBytes;
  }

  #sayStock(): void {
    const { room } = this;
    const traffic = { fetching: this.fetches.progress, ...this.#traffic };
    // Other programs change the free space all the time, so only a change in its leading digits is reported.
    const stock = JSON.stringify([room.bytes.toPrecision(3), room.percent, traffic]);
    if (stock !== this.#lastStock)
      this.#send({ kind: "stock", term: this.#term, room, ...traffic });
    this.#lastStock = stock;
  }

  /** Asks the leader which of the least recently used blobs may be deleted (B7). */
  #makeRoom(): void {
    const now = this.#ports.clock.now();
    const short = Math.max(excessBytes(this.#usage), this.fetches.lackingBytes);
    const isUnused = (hash: string) => !this.#isInUse(hash);
    if (this.#isCache) {
      return this.#remove(this.#index.nextOldest(short > 0 ? 0 : cachedMs, isUnused).hashes);
    }
    const bytes = short > 0 ? short : surplusBytes(this.#disk);
    if (bytes <= 0) return this.#index.rewind();
    if (!this.#hasVerdict || now < this.#spareAt) return;
    const { hashes, isLast } = this.#index.nextOldest(short > 0 ? 0 : recentMs, isUnused);
    if (hashes.length === 0) return;
    this.#spareAt = now + (isLast ? spareAgainMs : 500);
    this.#send({ kind: "spare", term: this.#term, hashes: packHashes(hashes), bytes });
  }

  get #usage(): Usage {
    const { reserved } = this.fetches;
    return {
      disk: { size: this.#disk.size, free: this.#disk.free - reserved.disk },
      bytes: this.#index.bytes + reserved.blobs,
      bytesMax: this.#bytesMax,
    };
  }

  get room(): FreeSpace {
    return roomOf(this.#usage);
  }

  get isShortOfRoom(): boolean {
    return isTooFullForTasks(this.#disk) || this.fetches.lackingBytes > 0;
  }

  /** How many more bytes the operator's limit allows. */
  get allowedBytes(): number {
    return this.#bytesMax - this.#usage.bytes;
  }

  /** A worker without blobs has not filled the disk, so it runs tasks for as long as they can start. */
  get stopsTasks(): boolean {
    return this.isOn && this.#index.bytes > 0 && isTooFullForTasks(this.#disk);
  }
}

function settle(claim: Claim, end: SecureOutcome): void {
  const { done } = claim;
  claim.done = undefined;
  done?.(end);
}
