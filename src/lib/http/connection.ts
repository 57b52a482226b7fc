// One HTTP connection to a server. It serves one call at a time, and tracks whether that call may have reached the
// server.

import type { Socket } from "node:net";
import { MalformedResponse, ResponseParser, type Parsed } from "./response-parser.ts";

/** The call that has the connection. */
export interface ConnectionUser {
  onResponse(parsed: Parsed): void;
  /** The server has taken what was written. */
  onDrain?(): void;
  /** The timeout that the call has set on the socket has passed. */
  onTimeout?(socket: Socket): void;
  /** The connection has ended before the response did. `fault` is set if the response was malformed. */
  onBroken(fault: string | undefined): void;
}

export class Connection {
  readonly socket: Socket;
  /** When its last call ended, or 0 if it is new. */
  idleSince = 0;
  /** Its last call was `fresh`, so it is newer than the connections that stopped responding. */
  isReplacement = false;
  /** How many of its last responses in a row have said that the server is unavailable. */
  unavailable = 0;
  /** Plain TCP on this machine, where the kernel refuses a byte before the write returns. */
  readonly #isLoopbackTcp: boolean;
  readonly #headBytesMax: number;
  #user: ConnectionUser | undefined;
  #parser: ResponseParser | undefined;
  #hasWriteFailed = false;

  constructor(socket: Socket, headBytesMax: number) {
    this.#headBytesMax = headBytesMax;
    this.socket = socket;
    this.#isLoopbackTcp = socket.remoteAddress === "127.0.0.1" && !("encrypted" in socket);
    readOnAfterFailedWrites(socket, () => (this.#hasWriteFailed = true));
    socket.on("data", this.#read).on("end", this.#ended).on("timeout", this.#timedOut);
    socket.on("drain", () => this.#user?.onDrain?.());
    socket.on("error", () => this.#break(undefined)).on("close", () => this.#break(undefined));
    socket.resume();
  }

  /** Whether it can carry another call. */
  get isUsable(): boolean {
    return !this.socket.destroyed && !this.#hasWriteFailed && this.#parser?.keepsAlive !== false;
  }

  /** False once the server is known to take no more bytes. */
  get takesBytes(): boolean {
    return !this.#hasWriteFailed;
  }

  begin(user: ConnectionUser, isForHead: boolean): void {
    this.#user = user;
    this.#parser = new ResponseParser(isForHead, this.#headBytesMax);
  }

  /**
   * Writes the first byte of the head separately, and returns the rest. TCP accepts one write even if the peer has
   * closed, and fails only the next. So on a closed connection, the write of the request itself fails.
   */
  probe(head: string): string {
    if (!this.#isLoopbackTcp) return head;
    this.socket.write(head.slice(0, 1), "latin1");
    return head.slice(1);
  }

  /** Ends the call's use. While nobody uses the connection, any byte or a timeout closes it. */
  finish(): void {
    this.#user = undefined;
    if (this.socket.isPaused()) this.socket.resume();
  }

  /** Transfers ownership of the socket to the caller, as after a 101. */
  detach(): Socket {
    this.#user = undefined;
    this.socket.off("timeout", this.#timedOut);
    return this.socket.pause().off("data", this.#read).off("end", this.#ended);
  }

  destroy(): void {
    this.#user = undefined;
    this.socket.destroy();
  }

  readonly #read = (bytes: Buffer): void => {
    const user = this.#user;
    if (!user || !this.#parser) return this.destroy();
    let parsed: Parsed;
    try {
      parsed = this.#parser.push(bytes);
    } catch (error) {
      if (!(error instanceof MalformedResponse)) throw error;
      return this.#break(error.message);
    }
    user.onResponse(parsed);
  };

  readonly #ended = (): void => {
    const user = this.#user;
    if (!user || !this.#parser?.endsWithConnection) return this.#break(undefined);
    const nothing = { interim: undefined, head: undefined, body: undefined, rest: undefined };
    user.onResponse({ ...nothing, isComplete: true });
  };

  readonly #timedOut = (): void => {
    if (this.#user) this.#user.onTimeout?.(this.socket);
    else this.destroy();
  };

  #break(fault: string | undefined): void {
    const user = this.#user;
    this.destroy();
    user?.onBroken(fault);
  }
}

type Written = (error?: Error | null) => void;

/**
 * From now on a failed write only drops its bytes, and the reading side ends the connection. A server may answer 413 and
 * close during the upload, and Node would destroy the socket at the failed write, with that answer unread.
 */
export function readOnAfterFailedWrites(socket: Socket, onFailed?: () => void): void {
  const noting = (done: Written): Written => {
    return (error) => {
      if (error) onFailed?.();
      done();
    };
  };
  // A later call replaces this one, because an upgraded socket gets a new owner.
  const original: Socket = Object.getPrototypeOf(socket);
  const write = original._write.bind(socket);
  const writev = original._writev?.bind(socket);
  socket._write = (chunk, encoding, done) => write(chunk, encoding, noting(done));
  if (writev) socket._writev = (chunks, done) => writev(chunks, noting(done));
}
