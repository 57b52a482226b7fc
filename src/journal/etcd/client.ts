// Makes calls to an etcd cluster over one connection at a time, preferably to its leader.
//
// - No retries: a call is sent once, to one member. If it fails, the connection is dropped and the next call
//   dials again. The exception is a call refused for its token. etcd has not processed it, so it is resent
//   with a new token.
// - A call ends within its time limit, including the time to dial.
// - Health checks: a silent member is detected within `askMs` + `silentMs`, even if only a watch is open. The
//   check is a regular call, because etcd closes connections that send HTTP/2 pings more often than every 5
//   s.
// - Every response must come from the same cluster, and revisions must not decrease, which would indicate a
//   restored backup. Both violations are halts.
// - Stale reads: etcd before 3.5.28 and 3.6.9 may return old state after one of its processes was paused. So
//   a read with an older revision is checked with a transaction through etcd's log, and then repeated.
// - Credentials in the URL are harmless if authentication is disabled, now or later. Each dial and each login
//   reads them again.

import { delay } from "../../lib/abort.ts";
import type { CancelTimer, Clock } from "../../lib/clock.ts";
import { Rotation } from "../../lib/rotation.ts";
import { JournalHalt } from "../halt.ts";
import type { Login, Logins } from "../logins.ts";
import { EngineUnavailable } from "../unavailable.ts";
import type { EtcdConnection, GrpcStreamOptions } from "./connection.ts";
import { dialMembers, foreignCluster, hiddenLeader, noLeader, type DialResult } from "./dial.ts";
import { EtcdRefusal } from "./errors.ts";
import { credentials, headerOf, methods, opPut, range, statusAnswer } from "./messages.ts";
import { tokenAnswer, txn, valueIs, type Header, type Status } from "./messages.ts";
import type { EtcdConfig } from "./url.ts";

export interface EtcdClientOptions {
  readonly logins: Logins<EtcdConfig>;
  readonly clock: Clock;
  readonly callMs?: number;
}

export interface EtcdCallOptions {
  readonly limitMs?: number;
  /** Set for linearizable calls, whose revision is checked. A "write" passes through etcd's log. */
  readonly linear?: "read" | "write";
}

interface PendingRequest {
  readonly method: string;
  readonly message: Uint8Array;
  readonly end: number;
}

const callMsDefault = 2_000;
const dialMs = 1_000;
const askMs = 250;
const silentMs = 750;
/** A member that returns this many stale reads in a row is considered faulty. */
const staleReadsMax = 5;
const staleReadMs = 50;

export class EtcdClient {
  readonly logins: Logins<EtcdConfig>;
  /** Set while etcd refuses the user or the password. */
  loginRefusal: EtcdRefusal | undefined;
  /** Certificates and passwords are accepted at different times. */
  readonly #tls: Rotation<EtcdConfig["tls"]>;
  readonly #user: Rotation<Login<EtcdConfig>>;
  readonly #clock: Clock;
  readonly #callMs: number;
  #connection: EtcdConnection | undefined;
  /** Dropped connections that still have calls in flight. */
  readonly #retired = new Set<EtcdConnection>();
  #dialling: Promise<DialResult> | undefined;
  /** The cluster id in the first response. All later responses must match it. */
  #clusterId: string | undefined;
  #revision = 0;
  /** The member id of the last known leader. */
  #leader = noLeader;
  /** Undefined before the login. The token is undefined if authentication is disabled. */
  #login: { readonly token: string | undefined } | undefined;
  #cancelAsk: CancelTimer = () => {};
  #stopped: JournalHalt | undefined;

  constructor({ logins, clock, callMs = callMsDefault }: EtcdClientOptions) {
    this.logins = logins;
    this.#tls = new Rotation(logins.first.config.tls);
    this.#user = new Rotation(logins.first);
    this.#clock = clock;
    this.#callMs = callMs;
  }

  get config(): EtcdConfig {
    const tls = this.#tls.accepted;
    return { ...this.logins.first.config, ...(tls && { tls }) };
  }

  get clusterId(): string {
    return this.#clusterId ?? "unknown";
  }

  /** Dials every endpoint once and waits for all of them: for the preflight. */
  survey(): Promise<DialResult> {
    return this.#dial(true);
  }

  async call(
    method: string,
    message: Uint8Array,
    { limitMs = this.#callMs, linear }: EtcdCallOptions = {},
  ): Promise<Buffer> {
    const end = this.#clock.now() + limitMs;
    for (let tries = 1; ; tries++) {
      const seen = this.#revision;
      const connection = await this.#connect(this.#left(end));
      const answer = await this.#ask(connection, { method, message, end });
      const header = headerOf(answer);
      this.#checkCluster(connection, header);
      if (linear === undefined) return answer;
      if (header.revision >= seen) {
        this.#revision = Math.max(this.#revision, header.revision);
        return answer;
      }
      if (linear === "write") throw revisionWentBack(header.revision, seen);
      const isNewer = await this.#checkLog(connection, { seen, end });
      if (tries === staleReadsMax) {
        if (!isNewer) throw revisionWentBack(header.revision, seen);
        this.#leave(connection);
        throw new EngineUnavailable(`${connection.endpoint} returned stale data`);
      }
      await delay(staleReadMs);
    }
  }

  /** Opens a response stream. It ends with an error, at the latest when the connection closes. */
  async stream(
    method: string,
    message: Uint8Array,
    options: GrpcStreamOptions,
  ): Promise<() => void> {
    const connection = await this.#connect(this.#callMs);
    const token = await this.#tokenFor(connection, this.#clock.now() + this.#callMs);
    const end = connection.stream(method, message, {
      ...options,
      token,
      onEnd: (error) => {
        if (error instanceof EtcdRefusal && error.kind === "token") this.#login = undefined;
        options.onEnd(error);
      },
    });
    void connection.ended.then(end);
    return end;
  }

  /** Returns the connected member's status. If the leader is `hiddenLeader`, only the header is meaningful. */
  async status(): Promise<Status> {
    const connection = await this.#connect(this.#callMs);
    const status = await this.#statusOf(connection, this.#callMs);
    this.#checkCluster(connection, status.header);
    return status;
  }

  /** Returns the status of every member that responds, using a temporary connection to each. */
  async statusOfAll(): Promise<readonly { readonly endpoint: string; readonly status: Status }[]> {
    const found = await this.#dialMembers(true);
    found.connection.destroy(new Error("the status check has finished"));
    return found.answered.map(({ connection: { endpoint }, status }) => ({ endpoint, status }));
  }

  /** The connected member's endpoint, which also serves its metrics. */
  get endpoint(): string | undefined {
    return this.#connection?.endpoint;
  }

  close(reason: JournalHalt): void {
    this.#stopped ??= reason;
    this.#cancelAsk();
    this.#connection?.destroy(reason);
    this.#connection = undefined;
    for (const connection of this.#retired) connection.destroy(reason);
  }

  async #ask(connection: EtcdConnection, ask: PendingRequest): Promise<Buffer> {
    try {
      return await this.#askLoggedIn(connection, ask);
    } catch (error) {
      if (error instanceof EngineUnavailable) this.#leave(connection);
      throw error;
    }
  }

  async #askLoggedIn(
    connection: EtcdConnection,
    { method, message, end }: PendingRequest,
  ): Promise<Buffer> {
    for (let tries = 1; ; tries++) {
      try {
        const token = await this.#tokenFor(connection, end);
        return await connection.call(method, message, { limitMs: this.#left(end), token });
      } catch (error) {
        const stale = error instanceof EtcdRefusal && error.kind === "token";
        if (!stale || tries > 1) throw error;
        this.#login = undefined; // Safe to resend: etcd did not process the call.
      }
    }
  }

  /** Halts if etcd's log is behind the revision seen earlier. Returns false if etcd refuses the check. */
  async #checkLog(
    connection: EtcdConnection,
    { seen, end }: { seen: number; end: number },
  ): Promise<boolean> {
    const key = `${this.config.prefix}journal`;
    // The condition never holds, so nothing is written, but a possible write passes through the log.
    const message = txn({ compare: [valueIs(key, "<", "")], success: [opPut(key, "")] });
    try {
      const answer = await this.#ask(connection, { method: methods.txn, message, end });
      const { revision } = headerOf(answer);
      if (revision < seen) throw revisionWentBack(revision, seen);
      return true;
    } catch (error) {
      // Over its quota, etcd refuses possible writes. The caller then trusts the reads if they all agree.
      if (!(error instanceof EtcdRefusal)) throw error;
      return false;
    }
  }

  async #tokenFor(connection: EtcdConnection, end: number): Promise<string | undefined> {
    if (this.#login) return this.#login.token;
    const logIn = (login: Login<EtcdConfig>) => this.#logIn(connection, login.config, end);
    try {
      this.#login = { token: await this.#user.use(this.logins.read(), logIn, isForbidden) };
    } catch (error) {
      this.loginRefusal = isForbidden(error) ? error : undefined;
      throw error;
    }
    this.loginRefusal = undefined;
    this.logins.accepted(this.#user.accepted);
    return this.#login.token;
  }

  async #logIn(connection: EtcdConnection, { user }: EtcdConfig, end: number) {
    if (!user) return undefined;
    const message = credentials(user.name, user.password);
    const limitMs = this.#left(end);
    try {
      return tokenAnswer(await connection.call(methods.authenticate, message, { limitMs }));
    } catch (error) {
      if (!(error instanceof EtcdRefusal) || error.kind !== "no_users") throw error;
      return undefined;
    }
  }

  /**
   * With authentication enabled, some versions (3.5.28 to 3.5.31 and their siblings) only report their status
   * to administrators. The fallback is a linearizable read, which also shows that the member is alive and has
   * a leader.
   */
  async #statusOf(connection: EtcdConnection, limitMs: number): Promise<Status> {
    const end = this.#clock.now() + limitMs;
    try {
      const ask = { method: methods.status, message: Buffer.alloc(0), end };
      return statusAnswer(await this.#askLoggedIn(connection, ask));
    } catch (error) {
      if (!(error instanceof EtcdRefusal)) throw error;
      const message = range({ key: `${this.config.prefix}journal`, keysOnly: true });
      const header = headerOf(await this.#ask(connection, { method: methods.range, message, end }));
      return { ...hiddenStatus, header };
    }
  }

  #left(end: number): number {
    return Math.max(1, end - this.#clock.now());
  }

  async #connect(limitMs: number): Promise<EtcdConnection> {
    if (this.#stopped) throw this.#stopped;
    if (this.#connection?.isOpen) return this.#connection;
    const dialled = this.#dial(false);
    let cancel: CancelTimer = () => {};
    const late = new Promise<never>((_, reject) => {
      const why = `no etcd member could be reached within ${limitMs} ms`;
      cancel = this.#clock.after(limitMs, () => reject(new EngineUnavailable(why)));
    });
    try {
      const { connection } = await Promise.race([dialled, late]);
      return connection;
    } finally {
      cancel();
    }
  }

  /** Concurrent callers share one dial. */
  #dial(all: boolean): Promise<DialResult> {
    this.#dialling ??= this.#dialMembers(all)
      .then((dialled) => this.#adopt(dialled))
      .catch((error: unknown) => {
        if (error instanceof JournalHalt) this.close(error);
        throw error;
      })
      .finally(() => {
        this.#dialling = undefined;
      });
    return this.#dialling;
  }

  #dialMembers(all: boolean): Promise<DialResult> {
    const { endpoints } = this.config;
    const [clock, clusterId] = [this.#clock, this.#clusterId];
    const ask = (connection: EtcdConnection) => this.#statusOf(connection, dialMs);
    return this.#tls.use(
      this.logins.read().config.tls,
      (tls) => dialMembers({ endpoints, tls, clock, clusterId, all, ask }),
      // A refused certificate may look like any other broken connection.
      (error) => !(error instanceof JournalHalt),
    );
  }

  #adopt(dialled: DialResult): DialResult {
    const { connection, status } = dialled;
    if (this.#stopped) {
      connection.destroy(this.#stopped);
      throw this.#stopped;
    }
    this.#clusterId ??= status.header.clusterId;
    this.#leader = status.leader;
    if (this.#connection) this.#leave(this.#connection);
    this.#connection = connection;
    void connection.ended.then(() => this.#leave(connection));
    this.#askSoon(connection);
    return dialled;
  }

  #leave(connection: EtcdConnection): void {
    if (this.#connection !== connection) return;
    this.#cancelAsk();
    this.#connection = undefined;
    if (!connection.isOpen) return;
    this.#retired.add(connection);
    void connection.closed.then(() => this.#retired.delete(connection));
    connection.retire();
  }

  /** Schedules the next health check. */
  #askSoon(connection: EtcdConnection): void {
    this.#cancelAsk();
    this.#cancelAsk = this.#clock.after(askMs, () => void this.#askHealth(connection));
  }

  async #askHealth(connection: EtcdConnection): Promise<void> {
    try {
      const { leader, header } = await this.#statusOf(connection, silentMs);
      const wasForwarding = this.#leader !== header.memberId;
      // Redial if the leader changed or this member lost it. Keep the connection until there is a better one.
      const moved = leader === noLeader || leader !== this.#leader;
      if (leader !== noLeader) this.#leader = leader;
      if (moved) await this.#dial(false).catch(() => {});
      // A call that this member forwarded to a dead leader would wait for its whole timeout.
      if (moved && wasForwarding && this.#connection !== connection) {
        connection.destroy(new Error("the etcd leader changed"));
      }
    } catch (error) {
      if (error instanceof EngineUnavailable) connection.destroy(error);
    }
    if (this.#connection === connection) this.#askSoon(connection);
  }

  #checkCluster(connection: EtcdConnection, { clusterId }: Header): void {
    if (this.#clusterId === undefined || clusterId === this.#clusterId) return;
    const halt = foreignCluster(connection.endpoint, this.#clusterId, clusterId);
    this.close(halt);
    throw halt;
  }
}

function isForbidden(error: unknown): error is EtcdRefusal {
  return error instanceof EtcdRefusal && error.kind === "forbidden";
}

const hiddenStatus: Omit<Status, "header"> = {
  version: "",
  leader: hiddenLeader,
  isLearner: false,
  bytes: 0,
  bytesInUse: 0,
  quota: 0,
  errors: [],
};

function revisionWentBack(revision: number, seen: number): JournalHalt {
  return new JournalHalt("head_went_back", {
    what: `etcd is at revision ${revision} but revision ${seen} was seen earlier`,
    why: "its data was replaced with an older copy",
    todo: "Do not start workers against it; restore the newest copy of etcd's data",
  });
}
