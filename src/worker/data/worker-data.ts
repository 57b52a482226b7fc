// Connects the parts that give a worker its data: the thread, the port, the rules, and the files of tasks.

import { rm } from "node:fs/promises";
import { join } from "node:path";
import { systemClock as clock } from "../../lib/clock.ts";
import type { Dialer } from "../../lib/tls/dialer.ts";
import type { Peer } from "../../protocol/data/blob-messages.ts";
import type { MasterWelcome } from "../../protocol/messages.ts";
import { TaskTokenSigner } from "../forwarding/task-token-signer.ts";
import { InputResolver, type ResolveInput } from "../payloads/inputs.ts";
import type { MasterHttp } from "../payloads/master-http.ts";
import type { Results } from "../payloads/results.ts";
import { smallDownloads } from "../payloads/small-payloads.ts";
import type { OpenTaskFiles } from "../payloads/task-files.ts";
import type { SessionNumber } from "../sessions/session.ts";
import type { MasterConnections } from "../sessions/sessions.ts";
import { AttemptFiles, type FileServices } from "./attempt-files.ts";
import { BlobReader } from "./blob-reader.ts";
import { Blobs } from "./blobs.ts";
import { DataPort, type PortOptions } from "./data-port.ts";
import { type AttemptsView, EarlyFetches } from "./early-fetches.ts";
import type { BlobPorts } from "./ports.ts";
import { ResultRouter } from "./result-router.ts";
import type { Opened } from "./thread-wire.ts";
import { DataThread, type ThreadListener } from "./thread.ts";

export interface DataOptions extends PortOptions {
  readonly id: string;
  readonly dataDir: string;
  readonly token?: string | undefined;
  /** The limit for blobs on disk. With 0, the worker stores its large results with the leader. */
  readonly dataBytesMax?: number | undefined;
  /** The data directory is lost when the container ends or the machine restarts (B15). */
  readonly hasTemporaryDisk?: boolean | undefined;
  /** The limit for transfers of blobs, in each direction. */
  readonly dataBytesPerSecond?: number | undefined;
}

export interface OpenedData extends Opened {
  readonly thread: DataThread;
}

/** Starts the data thread, which the caller must dispose. */
export async function openData(
  { id, dataDir, dataBytesMax, dataBytesPerSecond, log }: DataOptions,
  incarnation: string,
  dialer: Dialer,
): Promise<OpenedData> {
  const thread = new DataThread(log);
  try {
    for (const name of ["puts", "cache"]) {
      await rm(join(dataDir, name), { recursive: true, force: true });
    }
    const opened = await thread.calls.call("open", {
      workerDir: dataDir,
      // A cache evicts without asking the leader, so it gets its own folder: blobs from an earlier start may be the
      // last copies.
      storeDir: join(dataDir, dataBytesMax === 0 ? "cache" : "blobs"),
      name: `${id} ${incarnation}`,
      masters: dialer.trusted,
      bytesMax: dataBytesMax,
      bytesPerSecond: dataBytesPerSecond,
    });
    return { ...opened, thread };
  } catch (error) {
    await thread[Symbol.asyncDispose]();
    throw error;
  }
}

export interface DataSurroundings extends Omit<ThreadListener, "blobs"> {
  readonly opened: OpenedData;
  readonly sessions: MasterConnections;
  readonly http: MasterHttp;
  readonly uploads: Results;
  /** One hash per reference in the reports of an earlier incarnation. */
  readonly inherited: readonly string[];
  readonly leader: () => SessionNumber | undefined;
  readonly attempts: () => AttemptsView;
  /** Aborted when the worker shuts down. */
  readonly signal: AbortSignal;
}

export class WorkerData {
  readonly blobs: Blobs;
  readonly port: DataPort;
  readonly reader: BlobReader;
  readonly results: ResultRouter;
  readonly inputs: InputResolver;
  readonly taskTokens = new TaskTokenSigner(
    async () => (this.#tunnelUrl ??= await this.#thread.calls.call("tunnel")),
  );
  readonly #thread: DataThread;
  readonly #services: FileServices;
  readonly #keepsBlobs: boolean;
  readonly #isTemporary: boolean;
  #hasReplicas = false;
  /** It never changes, so a task token need not wait for the thread again. */
  #tunnelUrl: string | undefined;

  constructor(options: DataOptions, around: DataSurroundings) {
    const { dataDir, dataBytesMax: bytesMax, token = "", log } = options;
    const { opened, http, uploads, inherited, attempts, signal, onReading, onDeath } = around;
    const thread = (this.#thread = opened.thread);
    this.#keepsBlobs = bytesMax !== 0;
    this.#isTemporary = options.hasTemporaryDisk === true;
    this.port = new DataPort(thread, opened.port, options);
    const blobs = (this.blobs = new Blobs({ ...opened, bytesMax }, this.#ports(token, around)));
    thread.listener = { blobs, onReading, onDeath };
    const reader = (this.reader = new BlobReader(blobs, thread));
    this.results = new ResultRouter({ blobs, thread, uploads, inherited, log, signal });
    const inputs = (this.inputs = new InputResolver(http, log, reader));
    const early = new EarlyFetches({ clock, blobs, inputs, attempts });
    signal.addEventListener("abort", () => early.stop());
    const parts = { blobs, reader, inputs, results: this.results, uploads, early, attempts };
    const downloads = smallDownloads(http, signal);
    this.#services = { ...parts, downloads, putsDir: join(dataDir, "puts"), signal };
  }

  #ports(token: string, { sessions, leader }: DataSurroundings): BlobPorts {
    const { disk } = this.#thread;
    // The token goes only to the address at which this worker reaches its leader anyway.
    const relay = (): Peer | undefined => {
      const [address, welcome] = [sessions.urlOf(leader()), sessions.welcomeOf(leader())];
      if (address === undefined || !welcome) return undefined;
      return { id: welcome.master.id, address, grant: token, master: true };
    };
    const dialable = (peer: Peer) => (peer.master ? (relay() ?? []) : peer);
    return {
      clock,
      relay,
      send: (session, messages) => sessions.send(session, messages),
      offer: (session) => {
        const offer = this.#keepsBlobs ? this.port.offerTo(sessions.welcomeOf(session)) : undefined;
        return offer && this.#isTemporary ? { ...offer, temporary: true } : offer;
      },
      disk: { ...disk, addPeers: (id, peers) => disk.addPeers(id, peers.flatMap(dialable)) },
    };
  }

  welcomed(welcome: MasterWelcome): void {
    const { key, wall } = welcome;
    this.taskTokens.welcomed(welcome);
    this.#thread.calls.send("trust", [key, wall]);
    if (this.#keepsBlobs) this.port.welcomed(welcome);
    else if (this.#hasReplicas) this.port.listen(welcome);
  }

  /** A worker that keeps no blobs opens its port only for its first replica. */
  servesReplicas(welcome: MasterWelcome | undefined): void {
    this.#hasReplicas = true;
    if (welcome) this.port.listen(welcome);
  }

  /** Lets gateways reach a replica through the port. Without `local`, the replica has ended. */
  forwardTo(id: string, local: string | undefined): void {
    this.#thread.calls.send("replica", [id, local]);
  }

  /** Sets where `SKEIN_URL` leads. */
  follow(leaderUrl: string): void {
    this.#thread.calls.send("leader", [leaderUrl]);
  }

  readonly resolveInput: ResolveInput = (job, line, done) => {
    this.#services.early.readsWhole(job, 0);
    return this.#services.inputs.resolve(job, line, done);
  };

  readonly openFiles: OpenTaskFiles = (job) => new AttemptFiles(job, this.#services);

  /** Links the blobs among these payloads into a folder, where the leader cannot free them. */
  async saveInto(folder: string, hashes: readonly string[]): Promise<void> {
    for (const hash of new Set(hashes)) {
      const handing = { target: join(folder, hash), isCopy: false, isFresh: true };
      if (!this.#services.uploads.holds(hash)) await this.#thread.calls.call("hand", hash, handing);
    }
  }
}
